// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/hostgroup"
	"satld/internal/model/portaddr"
	"satld/internal/model/taskstate"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/orchestrator/task"
)

// Origin returns the ID of the node on which a stack was last deployed, or "", and the specs of its running deploys.
type Origin func(tx store.ReadTx, stack string) (nodeID string, coming []*api.ServiceSpec)

// narrow returns the nodes on which a task without a node can do its work. It takes the first choice that
// has room, if need be that of the task's predecessor. Without one it returns all, so a task waits only for hostgroup.Awaited.
func (c *chooser) narrow(t *api.Task, nodes []*api.Node) []*api.Node {
	var choices [][]*api.Node
	if s := storepeek.Service(c.tx, t.ServiceID); s != nil && len(nodes) > 1 {
		if n, _ := hostgroup.Awaited(c.tx, s, takesTasks); n != nil && Allows(t.Spec.Placement, n) {
			c.spec = trial{}
			return []*api.Node{n}
		}
		choices = c.withPeers(s, nodes)
	}
	if addrs := portaddr.Singles(hostPorts(t)...); len(addrs) > 0 {
		choices = append(choices, c.withAddresses(t, addrs, nodes))
	}
	if len(choices) == 0 {
		return nodes
	}
	c.spec = trial{} // the next task may have other choices
	defer func(own shared) { c.shared, c.why = own, refusal{} }(c.shared)
	c.shared = c.sharedFor(t, true)
	c.filters.SetTask(t)
	for _, choice := range choices {
		if slices.ContainsFunc(choice, c.fits) {
			return choice
		}
	}
	return nodes
}

// withAddresses returns the nodes that have an address of a task's ports in host mode, and no other
// replica. Further replicas may run anywhere, as they must for an address that moves between nodes.
func (c *chooser) withAddresses(t *api.Task, addrs []netip.Addr, nodes []*api.Node) (found []*api.Node) {
	hasReplica := make(map[string]bool)
	for stored := range storepeek.EachTaskOf(c.tx, t.ServiceID) {
		if o := c.usage.placed[stored.ID]; o != nil && o.Slot != t.Slot && !task.Canceled(o) {
			hasReplica[o.NodeID] = true
		}
	}
	for _, n := range nodes {
		if !hasReplica[n.ID] && slices.ContainsFunc(addrs, func(a netip.Addr) bool { return portaddr.NodeHas(n, a) }) {
			found = append(found, n)
		}
	}
	return found
}

// withPeers returns the choices for a member of a hostgroup, the best first: the nodes of its peers, and then those
// that their constraints allow. Among these it prefers the node of the deploy, which has the project's files, if that is Sound.
func (c *chooser) withPeers(s *api.Service, nodes []*api.Node) (choices [][]*api.Node) {
	project := hostgroup.Project(c.tx, &s.Spec)
	if project == "" {
		return nil
	}
	var specs []*api.ServiceSpec
	for _, peer := range hostgroup.Peers(c.tx, s) {
		specs = append(specs, &peer.Spec)
		if id := c.nodeOf(peer); id != "" {
			choices = append(choices, withID(nodes, id))
		}
	}
	origin, coming := c.origin(c.tx, project)
	for _, spec := range coming {
		if hostgroup.IsPeer(c.tx, spec, s.Spec.Annotations.Name, project) {
			specs = append(specs, spec)
		}
	}
	if len(specs) == 0 {
		return nil
	}
	allowed := slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool {
		return slices.ContainsFunc(specs, func(spec *api.ServiceSpec) bool { return !Allows(spec.Task.Placement, n) })
	})
	sound := slices.DeleteFunc(slices.Clone(allowed), func(n *api.Node) bool { return !Sound(n) })
	return append(choices, withID(sound, origin), allowed)
}

// nodeOf returns the node that the newest task of a service has, or will get because of its data, or "".
func (c *chooser) nodeOf(s *api.Service) string {
	tasks := slices.SortedFunc(storepeek.EachTaskOf(c.tx, s.ID), records.OldestFirst)
	for _, stored := range slices.Backward(tasks) {
		t := cmp.Or(c.usage.placed[stored.ID], c.usage.waiting[stored.ID])
		if t == nil || task.Canceled(t) {
			continue
		}
		if id := cmp.Or(t.NodeID, taskstate.Of(t).Volume.NodeID); id != "" {
			return id
		}
	}
	return ""
}

func withID(nodes []*api.Node, id string) []*api.Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *api.Node) bool { return n.ID != id })
}

// Allows reports whether a node meets the constraints of a placement, which may be nil.
func Allows(p *api.Placement, n *api.Node) bool {
	if p == nil || len(p.Constraints) == 0 {
		return true
	}
	// The API refuses constraints that cannot be parsed.
	constraints, err := constraint.Parse(p.Constraints)
	return err != nil || constraint.NodeMatches(constraints, n)
}
