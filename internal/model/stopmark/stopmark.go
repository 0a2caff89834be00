// SPDX-License-Identifier: BSD-2-Clause

// Package stopmark stops the services that have no replicas to scale to 0: global ones and cron jobs. The marks are
// ordinary parts of a spec, so the next deploy removes them.
package stopmark

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/crontab"
)

const (
	noNode = "node.id==stopped"
	never  = "0 0 30 2 *"

	labelSaved = "satl.stack.stopped-schedule"
)

// StopGlobal returns constraints that no node meets.
func StopGlobal(constraints []string) []string { return append(StartGlobal(constraints), noNode) }

// StartGlobal returns the constraints from before StopGlobal.
func StartGlobal(constraints []string) (before []string) {
	for _, c := range constraints {
		if c != noNode {
			before = append(before, c)
		}
	}
	return before
}

// StopCron returns the labels of a cron job with a schedule that is never due.
func StopCron(labels map[string]string) map[string]string {
	labels = StartCron(labels)
	labels[labelSaved], labels[crontab.Label] = labels[crontab.Label], never
	return labels
}

// StartCron returns the labels from before StopCron. A schedule that was set since then stays.
func StartCron(labels map[string]string) map[string]string {
	labels = maps.Clone(labels)
	if labels[labelSaved] != "" && labels[crontab.Label] == never {
		labels[crontab.Label] = labels[labelSaved]
	}
	delete(labels, labelSaved)
	return labels
}

// In reports whether the labels or constraints of a service have a mark.
func In(labels map[string]string, constraints []string) bool {
	return labels[labelSaved] != "" || slices.Contains(constraints, noNode)
}

// Stopped reports whether a spec is scaled to 0, or has a mark.
func Stopped(spec *api.ServiceSpec) bool {
	if r := spec.GetReplicated(); r != nil {
		return r.Replicas == 0
	}
	return In(spec.Annotations.Labels, cmp.Or(spec.Task.Placement, &api.Placement{}).Constraints)
}
