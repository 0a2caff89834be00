// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/placement"
)

// Cuts returns the broken data paths. Only the client's end may know of one, and View.Nodes can lack a node without tasks.
func (s *Snapshot) Cuts() placement.Cuts {
	if s.Tx != nil {
		return placement.CutsOf(storepeek.Nodes(s.Tx))
	}
	return placement.CutsOf(slices.Collect(maps.Values(s.Nodes)))
}

// coverage says which clients a set of tasks leaves out. A client needs a task in its own network, on a
// node to which its data path works.
type coverage struct {
	cuts     placement.Cuts
	hosts    []string // the nodes of the set
	networks []string // in which a task serves, but none of the set
}

// gapsWith returns how many nodes and networks have no task if the set gets one more.
func (c *coverage) gapsWith(t *Task) (gaps int) {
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

func (c *coverage) add(t *Task) {
	c.hosts = append(c.hosts, t.NodeID)
	c.networks = slices.DeleteFunc(c.networks, func(id string) bool { return inNetwork(t, id) })
}

func inNetwork(t *Task, id string) bool {
	return slices.ContainsFunc(t.Spec.Networks, func(n *api.NetworkAttachmentConfig) bool { return n.Target == id })
}
func servesIn(t *Task, networkID string) bool { return t.Role >= OnTrial && inNetwork(t, networkID) }

// keepNeeded reorders the candidates of a scale-down, so that as many clients as possible reach one of those that stay.
func keepNeeded(s *Snapshot, all []*candidate) {
	covered := coverage{cuts: s.Cuts()}
	for _, n := range s.Service.Spec.Task.Networks {
		if slices.ContainsFunc(all, func(c *candidate) bool { return servesIn(c.best, n.Target) }) {
			covered.networks = append(covered.networks, n.Target)
		}
	}
	for i := range all[:s.Replicas] {
		best, fewest := i, covered.gapsWith(all[i].best)
		for j := i + 1; j < len(all) && fewest > 0; j++ {
			if gaps := covered.gapsWith(all[j].best); gaps < fewest && mayStayInstead(all[j], all[i], i == 0) {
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

// mayStayInstead reports whether a candidate may take the place of one that is worth as much or more. The first
// one that stays must be as dependable as any.
func mayStayInstead(c, better *candidate, first bool) bool {
	if c.worth == better.worth {
		return true
	}
	if replica.Of(better.best.Task) != "" || c.best.Has(cause.Drain) {
		return false
	}
	if first {
		return c.best.Role == Serving
	}
	return c.best.Role >= OnTrial
}

// LastInNetworks returns the tasks that serve alone in one of the service's networks, as after an update that added it.
func (s *Snapshot) LastInNetworks() (last List) {
	for _, n := range s.Service.Spec.Task.Networks {
		serves := func(t *Task) bool { return servesIn(t, n.Target) }
		if i := slices.IndexFunc(s.Tasks, serves); i >= 0 && !s.Tasks[i+1:].Any(serves) {
			last = append(last, s.Tasks[i])
		}
	}
	return last
}
