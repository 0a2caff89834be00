// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/remedy"
	"satld/internal/model/restart"
	"satld/internal/util/fault"
)

// maxBackoff bounds the labels of the back-off. A longer time is probably in the wrong unit.
const maxBackoff = 24 * time.Hour

func checkBackoff(value string) string {
	if d, err := time.ParseDuration(value); err == nil && d > 0 && d <= maxBackoff {
		return ""
	}
	return fmt.Sprintf("must be a duration such as 5m, longer than 0 and at most %v, not %q", maxBackoff, value)
}

// admitBackoff refuses a back-off that the restart policy leaves without effect.
func admitBackoff(spec *swarm.ServiceSpec) error {
	const name = restart.LabelMaxDelay
	limit, p, delay := restart.BackoffOf(spec.Labels).Max, spec.TaskTemplate.RestartPolicy, RestartDelay(spec)
	switch {
	case limit == 0 && spec.Labels[restart.LabelResetAfter] != "":
		return errLabel(restart.LabelResetAfter, "needs %s", name)
	case limit == 0:
	case hasJobMode(spec):
		return errLabel(name, "requires mode replicated or global")
	case p != nil && p.Condition == swarm.RestartPolicyConditionNone:
		return errLabel(name, "contradicts RestartPolicy.Condition none: nothing is restarted")
	case delay == 0:
		return errLabel(name, "contradicts RestartPolicy.Delay 0s, which stays 0s when it doubles")
	case limit < delay:
		return about(name, fault.Invalid("label %s=%v contradicts RestartPolicy.Delay %v: it cannot be shorter", name, limit, delay))
	}
	return nil
}

// RestartDelay returns the delay before the first restart of a task.
func RestartDelay(spec *swarm.ServiceSpec) time.Duration {
	if p := spec.TaskTemplate.RestartPolicy; p != nil && p.Delay != nil {
		return *p.Delay
	}
	return restart.DefaultDelay
}

// backoffWarning warns if the growing delays before the last attempt do not fit into the budget's window.
func backoffWarning(spec *swarm.ServiceSpec, attempts uint64, window time.Duration) remedy.Advice {
	backoff, first := restart.BackoffOf(spec.Labels), RestartDelay(spec)
	var sum time.Duration
	for failures := range attempts {
		sum += backoff.Delay(first, failures)
	}
	if window > sum {
		return nil
	}
	return windowAdvice(spec, window, fmt.Sprintf("the %v that %d attempts take with %s", sum, attempts, restart.LabelMaxDelay))
}
