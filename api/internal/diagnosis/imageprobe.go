// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
)

const waivedNote = "no probe: the HEALTHCHECK of its image has never passed in this service, so tasks run without it"

// runsWaived reports whether a task runs without the probe of its image.
func runsWaived(t *api.Task) bool {
	return t.Status.State == api.TaskStateRunning && condition.Of(t).Waived
}

func (in Input) waivedAdvice() string {
	return "See why with " + command("health", "try", in.name()) +
		". If it is meant for another program, give the service its own probe, or none" + in.withoutProbe()
}

// nameImageProbe says in a problem that the failing probe is that of the task's image, if it is.
func (f failingProbe) nameImageProbe(p *satl.Problem) {
	spec := healthcheck.SpecOf(f.task)
	if f.e.Readiness || !spec.UsesImageCommand() {
		return
	}
	p.Evidence = append(p.Evidence, "the probe is the HEALTHCHECK of its image")
	if spec.Guesses.Probe.Optional() && !f.hasPassed() {
		p.Advice = "Wait: the image's HEALTHCHECK has never passed in this service, so the task runs without it once its time to start is over. " +
			"If it is meant for another program, avoid the wait by turning it off" + f.in.withoutProbe()
	}
}
