// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
)

// The preset may take a service's probe from its image. Each task carries whether that has ever passed in
// the service, so the answer outlasts the task that has passed.

func (s *Snapshot) findProbeFit() (fit facts.Fit) {
	for _, t := range s.View.Tasks {
		if fit = max(fit, facts.FitIn(t.ServiceAnnotations.Labels), reportedFit(t)); fit == facts.ProbeProved {
			break
		}
	}
	return fit
}

// reportedFit returns what the status of a task says about the probe of its image.
func reportedFit(t *api.Task) facts.Fit {
	container := t.Spec.GetContainer()
	if container == nil || !(healthcheck.Spec{Labels: container.Labels}).Inherits() {
		return facts.ProbeChosen
	}
	c := condition.Of(t)
	if t.Status.State == api.TaskStateCompleted && c.Health == condition.Pending {
		return facts.ProbeWaived // a worker may never run for as long as the wait takes
	}
	if t.Status.State != api.TaskStateRunning || !condition.In(&t.Status) {
		return facts.ProbeUntried
	}
	switch {
	case c.Waived:
		return facts.ProbeWaived
	case c.Unprobed, c.Stop != condition.Live, c.Health == condition.Pending: // only a live task reports Unprobed
		return facts.ProbeUntried
	}
	return facts.ProbeProved
}
