// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestSuccessorWithTheAddressOfItsPredecessor(t *testing.T) {
	sameAddress := func(t *api.Task) {
		t.Slot, t.Networks = 1, []*api.NetworkAttachment{{Network: &api.Network{ID: "net"}, Addresses: []string{"10.1.1.7/24"}}}
	}
	node := func(change func(*api.Node)) func(*cluster, string) {
		return func(c *cluster, _ string) { c.changeNode("c", change) }
	}
	for name, tc := range map[string]struct {
		before func(c *cluster, old string)
		next   option
		want   string // its node, or "" if it needs another address
	}{
		"it prefers that node":  {before: func(c *cluster, _ string) { c.add(3, other, on("c")) }, want: "c"},
		"the node is drained":   {before: node(func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain })},
		"the node is down":      {before: node(func(n *api.Node) { n.Status.State = api.NodeStatus_DOWN })},
		"a constraint moves it": {next: where("node.id==a")},
		"the node lacks room":   {next: reserves(4)},
		"the old task stops":    {before: func(c *cluster, old string) { c.change(old, stopping) }, next: where("node.id==a")},
		"the old task is gone":  {before: func(c *cluster, old string) { c.change(old, failed) }, next: where("node.id==a"), want: "a"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, runOwn, func(c *cluster) {
				old := c.add(1, sameAddress, on("c"), reserves(1))
				if tc.before != nil {
					tc.before(c, old)
				}
				options := []option{sameAddress}
				if tc.next != nil {
					options = append(options, tc.next)
				}
				id := c.add(1, options...)
				var next *api.Task
				c.store.View(func(tx store.ReadTx) { next = store.GetTask(tx, id) })
				returned, hasAddress := next.Status.State == api.TaskStateNew, len(next.Networks[0].Addresses) > 0
				if next.NodeID != tc.want || returned != (tc.want == "") || hasAddress == returned {
					c.Errorf("it is %v on %q with %v", next.Status.State, next.NodeID, next.Networks[0].Addresses)
				}
			})
		})
	}
}
