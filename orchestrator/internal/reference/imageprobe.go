// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
)

// This file tells tasks whether the probe that the preset has taken from their image has ever passed in their service.
// Each task carries the answer, so it outlasts the one that has passed.

// findProbeFit returns the most that any task knows about that probe.
func (s *snapshot) findProbeFit() (fit facts.Fit) {
	for _, t := range s.Tasks {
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

// shareProbeFit passes what is known about the probe to the live tasks that know less.
func (s *snapshot) shareProbeFit() (changes []Change) {
	for _, sl := range s.slots {
		for _, t := range sl.live() {
			labels := t.ServiceAnnotations.Labels
			if !facts.FitIn(labels).Optional() || !s.probeFit().Overrules(labels) {
				continue
			}
			informed := t.Copy()
			informed.ServiceAnnotations.Labels = s.probeFit().Put(labels)
			changes = append(changes, Change{Reason: "the image's probe was tried", Update: []*api.Task{informed}})
		}
	}
	return changes
}
