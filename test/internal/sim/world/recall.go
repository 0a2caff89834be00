// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/store/storepeek"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// forgotten is how long a leader may take a task for serving whose node it does not hear.
const forgotten = 45 * time.Second

// readRecall notices that an order to stop was taken back, and judges one that stands when the task's node returns.
func (p *process) readRecall(tx store.ReadTx) {
	t := storepeek.Task(tx, p.taskID)
	if t == nil || p.ordered.IsZero() {
		return
	}
	returned := p.missedOrder && !p.m.spec.down
	p.missedOrder = p.m.spec.down && p.routed
	switch s := p.service; {
	case t.DesiredState == api.TaskStateRunning && p.routed: // or else its node had the order already
		p.m.w.logf("    the order to stop %v is taken back", p)
		p.ordered, p.recalled, p.missedOrder = time.Time{}, true, false
	case returned && t.DesiredState == api.TaskStateShutdown && condition.Serving(t) && s.eligible(p) && !s.rulesOutRecall(p):
		if !slices.ContainsFunc(s.processes, func(o *process) bool { return o != p && o.maySeemToServe() }) {
			s.w.broken(sim.LastTask, "%v is stopped when its node returns, and no other task serves", p)
		}
	}
}

func (p *process) maySeemToServe() bool {
	return within(forgotten, p.trusted) || within(forgotten, p.m.unled) && !p.m.spec.down
}

// rulesOutRecall reports whether a replaced task may have to go even as the last one: it could do harm, or be in the way.
func (s *service) rulesOutRecall(p *process) bool {
	if !p.m.spec.drained.IsZero() || !p.m.leaving.IsZero() || s.hasData(s.spec) {
		return true
	}
	return slices.ContainsFunc(s.specsOf(p), func(c schedule.Service) bool {
		return c.AllAtOnce(s.replicas()) || c.Has(schedule.Address) || slices.ContainsFunc([]schedule.Field{
			schedule.Global, schedule.Volume, schedule.Unnamed, schedule.Migration, schedule.Canaries, schedule.HostPort, schedule.PerNode, schedule.Reserve,
		}, c.Has)
	})
}
