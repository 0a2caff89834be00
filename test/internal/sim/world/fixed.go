// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/fixedaddr"
	"satld/internal/store/storepeek"
	"satld/network"
	"satld/swarmspec"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// checkHolders looks for another process that has a fixed address together with one that starts. Either may be
// of another service, or a one-off command.
func (p *process) checkHolders() {
	for _, m := range p.m.w.machines {
		for _, o := range m.processes {
			givenUp := m != p.m && o.started.Before(m.removed)
			if o != p && o.running() && !givenUp && (p.sharesFixedWith(o) || o.sharesFixedWith(p)) {
				m.w.broken(sim.OneHolder, "%v starts at %v while %v runs at %v", p, p.addrs, o, o.addrs)
			}
		}
	}
}

// sharesFixedWith reports whether another process has the fixed address that p has.
func (p *process) sharesFixedWith(o *process) bool {
	addr := operator.FixedAddress(p.revision)
	return slices.Contains(p.addrs, addr) && slices.Contains(o.addrs, addr)
}

// checkHasFixed requires that the process of a task has the address that its version asks for.
func (p *process) checkHasFixed() {
	if addr := operator.FixedAddress(p.revision); addr.IsValid() && !slices.Contains(p.addrs, addr) {
		p.m.w.broken(sim.AsSpecified, "%v starts at %v instead of %v", p, p.addrs, addr)
	}
}

// followsAddress reports whether a task has got the node on which its predecessor had a fixed address when it was created.
func followsAddress(tx store.ReadTx, t *api.Task) bool {
	for o := range storepeek.EachTaskOf(tx, t.ServiceID) {
		hadEnded := o.Status.State > api.TaskStateRunning && !swarmspec.Time(o.Meta.UpdatedAt).After(swarmspec.Time(t.Meta.CreatedAt))
		if o.ID != t.ID && o.NodeID == t.NodeID && !hadEnded && fixedaddr.First(o.Spec.Networks) != "" {
			return true
		}
	}
	return false
}

// mustTakeTurns reports whether a container asks for a fixed address that another one on the machine still has. A real
// node waits for any address, but for the others, checkAddresses requires that the leader does not rely on that.
func (m *machine) mustTakeTurns(place network.Place) bool {
	isFixed := func(spec schedule.Service) bool { return operator.FixedAddress(spec) == place.Addr }
	return m.hasLeased(place.Addr) && slices.ContainsFunc(m.w.services, func(s *service) bool {
		return s.id == place.Owner.ServiceID && slices.ContainsFunc(s.specs, isFixed)
	})
}
