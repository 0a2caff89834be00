// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/placement"
	"satld/swarmspec"
)

// repairPatience is how long a scale-down waits for a broken data path. It has to end, because clients wait for it.
const repairPatience = 5 * time.Minute

// cuts returns the broken data paths. Only the client's end may know of one, and View.Nodes can lack a node without tasks.
func (v View) cuts() placement.Cuts {
	if v.tx != nil {
		return placement.CutsOf(storepeek.Nodes(v.tx))
	}
	return placement.CutsOf(slices.Collect(maps.Values(v.Nodes)))
}

// coverage says which clients a set of tasks leaves out. A client needs a task in its own network, on a
// node to which its data path works.
type coverage struct {
	cuts     placement.Cuts
	hosts    []string // the nodes of the set
	networks []string // in which a task serves, but none of the set
}

// gapsWith returns how many nodes and networks have no task if the set gets one more.
func (c *coverage) gapsWith(t *api.Task) (gaps int) {
	if len(t.Networks) > 0 {
		gaps = c.cuts.Stranded(c.hosts, t.NodeID)
	}
	for _, id := range c.networks {
		if !inNetwork(t, id) {
			gaps++
		}
	}
	return gaps
}

func (c *coverage) add(t *api.Task) {
	c.hosts = append(c.hosts, t.NodeID)
	c.networks = slices.DeleteFunc(c.networks, func(id string) bool { return inNetwork(t, id) })
}

func inNetwork(t *api.Task, id string) bool {
	return slices.ContainsFunc(t.Spec.Networks, func(n *api.NetworkAttachmentConfig) bool { return n.Target == id })
}

// keepNeeded reorders the candidates of a scale-down, so that as many clients as possible reach one of the first ones.
func (s *snapshot) keepNeeded(all []*candidate, kept int) {
	covered := coverage{cuts: s.cuts()}
	for _, n := range s.Service.Spec.Task.Networks {
		if slices.ContainsFunc(all, func(c *candidate) bool { return s.servesIn(c.best, n.Target) }) {
			covered.networks = append(covered.networks, n.Target)
		}
	}
	for i := range kept {
		best, fewest := i, covered.gapsWith(all[i].best)
		for j := i + 1; j < len(all) && fewest > 0; j++ {
			if gaps := covered.gapsWith(all[j].best); gaps < fewest && s.mayStayInstead(all[j], all[i], i == 0) {
				best, fewest = j, gaps
			}
		}
		chosen := all[best]
		copy(all[i+1:], all[i:best])
		all[i] = chosen
		if fewest == 0 {
			return
		}
		covered.add(chosen.best)
	}
}

// mayStayInstead reports whether a candidate may take the place of one that ranks before it. The first
// one that stays must be as dependable as any.
func (s *snapshot) mayStayInstead(c, better *candidate, first bool) bool {
	if c.rank == better.rank {
		return true
	}
	if replica.Of(better.best) != "" || draining(s.Nodes[c.best.NodeID]) {
		return false
	}
	if first {
		return s.standing(c.best) == dependable
	}
	return s.standing(c.best) >= onTrial
}

// awaitingRepair returns the surplus slots that stay for now, because some node has a data path to no other.
func (s *snapshot) awaitingRepair() map[slotKey]bool {
	waited := s.now.Sub(swarmspec.Time(s.Service.Meta.UpdatedAt)).Abs()
	if len(s.surplus) == 0 || waited >= repairPatience || s.hasMembers() {
		return nil
	}
	var hosts []string
	for _, t := range s.Tasks {
		if s.standing(t) >= onTrial && !s.surplus[slotKey{number: t.Slot}] {
			hosts = append(hosts, t.NodeID)
		}
	}
	if len(hosts) == 0 {
		return nil // spareLast decides
	}
	cuts, waiting := s.cuts(), map[slotKey]bool{}
	for _, sl := range s.slots {
		if !s.surplus[sl.key] {
			continue
		}
		if t := firstOf(sl.tasks, s.mayAwaitRepair); t != nil && cuts.Needed(hosts, t.NodeID) {
			waiting[sl.key], hosts = true, append(hosts, t.NodeID)
		}
	}
	return waiting
}

// mayAwaitRepair reports whether a task serves in an overlay network, and only the scale-down wants it to stop.
func (s *snapshot) mayAwaitRepair(t *api.Task) bool {
	if len(t.Networks) == 0 || s.standing(t) < onTrial {
		return false
	}
	mustLeave := draining(s.Nodes[t.NodeID]) || s.nodeLost(t)
	return !mustLeave && !s.outdated[t.ID] && !s.isCanary(t)
}

func (s *snapshot) servesIn(t *api.Task, networkID string) bool {
	return inNetwork(t, networkID) && s.standing(t) >= onTrial
}

// lastInNetworks returns the tasks that serve alone in one of the service's networks, as after an update that added it.
func (s *snapshot) lastInNetworks() (last []*api.Task) {
	for _, n := range s.Service.Spec.Task.Networks {
		serves := func(t *api.Task) bool { return s.servesIn(t, n.Target) }
		if i := slices.IndexFunc(s.Tasks, serves); i >= 0 && !slices.ContainsFunc(s.Tasks[i+1:], serves) {
			last = append(last, s.Tasks[i])
		}
	}
	return last
}
