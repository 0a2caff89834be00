// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"

	"satld/internal/model/portaddr"
	"satld/internal/store/storepeek"
)

// narrow returns those of the nodes on which a task without a node can do its work. If none of
// these takes new tasks or meets its constraints, it returns all.
func (c *chooser) narrow(t *api.Task, nodes []*api.Node) []*api.Node {
	if useful := open(t, c.withAddresses(t, nodes)); len(useful) > 0 {
		return useful
	}
	return nodes
}

// open returns the nodes that take new tasks, and meet the constraints of one.
func open(t *api.Task, nodes []*api.Node) (left []*api.Node) {
	if len(nodes) == 0 {
		return nil
	}
	var filters scheduler.Pipeline
	filters.AddFilter(new(readyFilter))
	filters.AddFilter(new(scheduler.ConstraintFilter))
	filters.AddFilter(new(scheduler.PlatformFilter))
	filters.SetTask(t)
	for _, n := range nodes {
		if filters.Process(&scheduler.NodeInfo{Node: n}) {
			left = append(left, n)
		}
	}
	return left
}

// withAddresses returns the nodes that have an address of a task's ports in host mode, and no other
// replica. Further replicas may run anywhere, as they must for an address that moves between nodes.
func (c *chooser) withAddresses(t *api.Task, nodes []*api.Node) (found []*api.Node) {
	addrs := portaddr.Singles(hostPorts(t)...)
	if len(addrs) == 0 {
		return nil
	}
	hasReplica := make(map[string]bool)
	for stored := range storepeek.EachTaskOf(c.tx, t.ServiceID) {
		if o := c.usage.placed[stored.ID]; o != nil && o.Slot != t.Slot && active(o) {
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

// hasAffinity reports whether narrow may give each task of a spec other nodes.
func hasAffinity(t *api.Task) bool { return len(portaddr.Singles(hostPorts(t)...)) > 0 }
