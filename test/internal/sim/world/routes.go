// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/route"
	"satld/internal/store/storepeek"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// noteStep records whether a step can be a reason to stop a task.
func (w *world) noteStep(step schedule.Step) {
	reroutes := step.Op == schedule.Update && len(step.Settings) == 1 && step.Settings[0].Field == schedule.Route
	if reroutes || step.Op == schedule.Expect {
		return
	}
	w.atRest = false
	for _, s := range w.services {
		s.keepsTasks = false
	}
}

// noteRoute records a change of the route. It runs before the service takes the new spec.
func (s *service) noteRoute(next schedule.Service) {
	if next[schedule.Route] == s.spec[schedule.Route] {
		return
	}
	s.rerouted = time.Now()
	// Any update also resumes a paused one.
	outdated := func(p *process) bool { return p.outdated || p.revision != next.Revision() }
	s.keepsTasks = s.w.atRest && !slices.ContainsFunc(s.running(), outdated)
}

// lostRoute reports whether the last update has asked for a route that another service got first, which fails its deploy.
func (s *service) lostRoute() bool {
	has := func(c schedule.Service) bool { return c[schedule.Route] == s.wantedRoute }
	if s.wantedRoute == 0 || has(s.spec) {
		return false
	}
	return slices.ContainsFunc(s.w.services, func(o *service) bool { return o != s && slices.ContainsFunc(o.specs, has) })
}

// checkRerouted judges the first signal to a process.
func (s *service) checkRerouted(p *process) {
	if s.keepsTasks && p.healthy() && !s.spec.Has(schedule.Rebalance) {
		s.w.broken(sim.Rerouted, "%v is stopped, although only its route has changed", p)
	}
}

// checkRouteOwners looks for two stored services with one route.
func (w *world) checkRouteOwners(tx store.ReadTx) {
	owners := map[route.Route]string{}
	for stored := range storepeek.EachService(tx) {
		name := stored.Spec.Annotations.Name
		for _, r := range route.Of(stored.Spec.Annotations.Labels) {
			if other, taken := owners[r]; taken {
				w.broken(sim.Rerouted, "%s and %s have the route %v", other, name, r)
			}
			owners[r] = name
		}
	}
}
