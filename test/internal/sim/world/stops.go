// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// suspension is the last schedule.ComposeStop of a service.
type suspension struct {
	lasts bool
	begun time.Time
	spec  schedule.Service
	kept  []*process // those whose containers must start again
}

// readSuspension follows the stop and the start of a service. It runs before the service takes the new spec.
func (s *service) readSuspension(stored *api.Service, next schedule.Service) {
	stop, keeps := &s.suspension, facts.KeepsContainers(&stored.Spec)
	switch {
	case keeps && !stop.lasts:
		*stop = suspension{lasts: true, begun: time.Now(), spec: s.spec}
		if !s.unfinished && !s.held && len(s.running()) == s.replicas() {
			stop.kept = slices.DeleteFunc(s.running(), func(p *process) bool { return !p.healthy() || !p.ordered.IsZero() || p.released })
		}
	case keeps:
	case stop.lasts && next == stop.spec:
		stop.lasts = false
		stop.kept = slices.DeleteFunc(stop.kept, func(p *process) bool { return p.running() || p.signalled.IsZero() })
	default:
		*stop = suspension{begun: stop.begun}
	}
}

// observeResumption gives up the kept containers whose nodes may not run them once their service is started. The leader
// removes these at once, although a successor that needs the same node starts only when that is available again.
func (s *service) observeResumption() {
	if stop := &s.suspension; !stop.lasts {
		stop.kept = slices.DeleteFunc(stop.kept, func(p *process) bool { return !p.m.spec.drained.IsZero() || !p.m.satisfies(s.spec) })
	}
}

// checkResumed judges a process that starts in a slot whose container was kept.
func (p *process) checkResumed() {
	s, stop := p.service, &p.service.suspension
	i := slices.IndexFunc(stop.kept, func(o *process) bool { return o.slot == p.slot && (p.slot != 0 || o.m == p.m) })
	if i < 0 {
		return
	}
	old := stop.kept[i]
	stop.kept = slices.Delete(stop.kept, i, i+1)
	nodeFailed := old.m.outOfTouch(stop.begun.Add(-reconnection)) || old.m.spec.down || old.givenUp()
	mustLeave := !old.m.takes(s.spec) || s.moved.After(stop.begun.Add(-patience))
	if old.taskID != p.taskID && !old.outdated && !old.refusedRestart && !nodeFailed && !mustLeave {
		s.w.broken(sim.KeepsContainer, "%v starts in the place of %v, which was only stopped", p, old)
	}
}
