// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/fixedaddr"
	"satld/swarmspec"
)

// The allocator can give a task the addresses of a predecessor that still runs. That is safe only on the predecessor's
// node, which lets one container have them at a time. Another node could not tell whether a lost node still uses them.

// lenders returns the other tasks of a slot that have an address of a task without a node.
func (c *chooser) lenders(t *api.Task) []*api.Task {
	if len(t.Networks) == 0 || t.NodeID != "" || fixedaddr.First(t.Spec.Networks) != "" {
		return nil // the allocator ties a fixed address to its node
	}
	return slices.DeleteFunc(c.slotMates(t), func(o *api.Task) bool {
		return !slices.ContainsFunc(t.Networks, func(at *api.NetworkAttachment) bool { return hasAddress(o, at) })
	})
}

func hasAddress(t *api.Task, at *api.NetworkAttachment) bool {
	addr, has := swarmspec.AttachmentAddr(at)
	return has && slices.ContainsFunc(t.Networks, func(own *api.NetworkAttachment) bool {
		ownAddr, _ := swarmspec.AttachmentAddr(own)
		return ownAddr == addr && own.Network.ID == at.Network.ID
	})
}

// losesAddresses reports whether a task with these lenders needs other addresses on a node.
func losesAddresses(lenders []*api.Task, nodeID string) bool {
	return slices.ContainsFunc(lenders, func(o *api.Task) bool { return o.NodeID != nodeID })
}

// keepAddresses makes a task prefer the node on which it keeps its addresses.
func (c *chooser) keepAddresses(t *api.Task) {
	lenders := c.lenders(t)
	for _, one := range c.candidates {
		one.readdressed = 0
		if losesAddresses(lenders, one.node.ID) {
			one.readdressed = 1
		}
	}
}

// returnToAllocator takes the addresses of its lenders from a task. It comes back with others.
func returnToAllocator(t *api.Task, lenders []*api.Task) {
	t.Networks = slices.Clone(t.Networks) // they are the store's
	for i, at := range t.Networks {
		if slices.ContainsFunc(lenders, func(o *api.Task) bool { return hasAddress(o, at) }) {
			t.Networks[i] = at.Copy()
			t.Networks[i].Addresses = nil
		}
	}
	t.Status = api.TaskStatus{State: api.TaskStateNew, Message: "task needs new addresses for another node"}
}
