// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

// Service labels that nodes read from their tasks, besides LabelDrain.
const (
	// LabelFailOpen sends traffic to all running tasks while none is healthy: "true".
	LabelFailOpen = "satl.traffic.fail-open"
	// LabelNotReady makes names resolve to tasks that do not serve, too: "true".
	LabelNotReady = "satl.dns.not-ready"
	// LabelReplaceParallelism limits how many unhealthy tasks are replaced at a time.
	LabelReplaceParallelism = "satl.health.replace-parallelism"
)

// LiveLabels returns the service labels whose changes apply to running tasks.
func LiveLabels() []string {
	return []string{LabelDrain, LabelFailOpen, LabelNotReady, LabelReplaceParallelism}
}
