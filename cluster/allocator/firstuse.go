// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/swarmspec"
)

// Until a node has reported the use of a directory, the tasks in the store are the only evidence of it.

// unreportedUse returns the replica's use of a source that its node creates, and has not described. Nodes of release
// 0.4.0 describe none.
func (b bind) unreportedUse() (use volumestate.LocatedUse, found bool) {
	if b.mount.ReadOnly || !b.creates() {
		return use, false
	}
	for _, o := range b.tasks {
		if slotOf(o) != slotOf(b.task) || b.nodes[o.NodeID] == nil || !mayHaveRun(o) {
			continue
		}
		u := b.useOn(o.NodeID)
		mounted := slices.ContainsFunc(b.bindsOf(o), func(other bind) bool { return other.mount.Source == b.mount.Source })
		if !mounted || !b.owns(u) {
			continue
		}
		if !found || o.Status.State == api.TaskStateRunning {
			use, found = u, true
		}
		if o.Status.State == api.TaskStateRunning {
			break // later tasks belong to an update that has not succeeded
		}
	}
	return use, found && b.kindOn(use.NodeID) == hostdir.Unknown && b.mayBeLocal()
}

func mayHaveRun(t *api.Task) bool {
	if t.Status.State > api.TaskStateRunning {
		return t.Status.GetContainer() != nil && t.Status.State != api.TaskStateRejected
	}
	return t.Status.State >= api.TaskStateAssigned && t.DesiredState >= api.TaskStateRunning
}

// mayBeLocal reports whether no node has found the source to be a file, or to be on a file server.
func (b bind) mayBeLocal() bool { return len(b.nodesWith(hostdir.File, hostdir.Remote)) == 0 }

// partners yields the mounts of other allocated tasks that share the source, if one of the two writes to it.
func (b bind) partners() iter.Seq[bind] {
	return func(yield func(bind) bool) {
		if b.task.NodeID != "" || len(b.nodeIDs) < 2 || !b.mayBeLocal() {
			return
		}
		for _, o := range b.tasks {
			if o.ID == b.task.ID || o.Status.State == api.TaskStateNew || o.Status.State > api.TaskStateRunning {
				continue
			}
			for _, other := range b.bindsOf(o) {
				if b.sharesWith(other) && !yield(other) {
					return
				}
			}
		}
	}
}

func (b bind) sharesWith(other bind) bool {
	if b.mount.ReadOnly && other.mount.ReadOnly {
		return false
	}
	sibling := other.task.ServiceID == b.task.ServiceID && other.task.Slot != b.task.Slot
	if sibling && (!b.creates() || b.spreads()) {
		return false
	}
	return b.sees(other.useOn(b.nodeIDs[0]))
}

// expectedUses returns the uses of partners that have a node.
func (b bind) expectedUses() (uses []volumestate.LocatedUse) {
	for other := range b.partners() {
		id := volumeNode(other.task)
		if b.nodes[id] != nil && (other.creates() || other.kindOn(id).Local()) {
			uses = append(uses, other.useOn(id))
		}
	}
	return uses
}

// surveyTime is how long nodes get to describe a new source. They report every 5 seconds.
const surveyTime = 7 * time.Second

// awaitsSurvey reports whether a node may yet find data in a source that is new to the cluster.
func (b bind) awaitsSurvey(now time.Time) bool {
	if stackOf(b.task) != "" { // often only the node with its file has the source
		return b.beingSurveyed(now)
	}
	mayStartEmpty := !b.mount.ReadOnly || b.creates()
	return mayStartEmpty && b.mayBeLocal() && b.beingSurveyed(now)
}

// beingSurveyed reports whether the source is new to the cluster, and some nodes have yet to describe it.
func (b bind) beingSurveyed(now time.Time) bool {
	s := b.services[b.task.ServiceID]
	hasChoice := b.task.NodeID == "" && len(b.nodeIDs) > 1
	if s == nil || !hasChoice || now.Sub(swarmspec.Time(s.Meta.UpdatedAt)).Abs() > surveyTime {
		return false
	}
	surveyed := !strings.Contains(b.mount.Source, "{{")
	return surveyed && !b.allReported()
}

// allReported reports whether each node that is not down has described the source.
func (b bind) allReported() bool {
	return !slices.ContainsFunc(b.nodesWith(hostdir.Unknown), func(id string) bool { return b.nodes[id].Status.State != api.NodeStatus_DOWN })
}

// awaitsPartner reports whether a partner is about to settle where a new directory is. Tasks that were scheduled
// at the same time would each get their own.
func (b bind) awaitsPartner() bool {
	for other := range b.partners() {
		o := other.task
		if o.DesiredState > api.TaskStateCompleted {
			continue
		}
		if volumeNode(o) == "" && o.Status.Err == "" {
			return true // the scheduler has yet to see it
		}
		n := b.nodes[o.NodeID]
		willReport := n != nil && n.Status.State == api.NodeStatus_READY && o.Status.State < api.TaskStateReady
		if willReport && other.kindOn(n.ID) == hostdir.Unknown {
			return true
		}
	}
	return false
}
