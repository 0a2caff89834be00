// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// LabelDrainDeadline is the node label that limits how long tasks keep running once the node is drained.
const LabelDrainDeadline = "satl.drain.deadline"

// DefaultDrainDeadline applies to nodes without LabelDrainDeadline.
const DefaultDrainDeadline = 5 * time.Minute

// DrainDeadline returns the deadline of a node with these labels. For an invalid label it
// returns the default and an error.
func DrainDeadline(labels map[string]string) (time.Duration, error) {
	value, ok := labels[LabelDrainDeadline]
	if !ok {
		return DefaultDrainDeadline, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil || d < 0 {
		return DefaultDrainDeadline, fmt.Errorf("label %s must be a duration of 0s or more, such as 10m, not %q", LabelDrainDeadline, value)
	}
	return d, nil
}

// DrainLimit returns the deadline of a node's drains.
func DrainLimit(n *api.Node) time.Duration {
	limit, _ := DrainDeadline(n.Spec.Annotations.Labels) // the API refuses invalid ones
	return limit
}

// Draining reports whether a node, which may be nil, is drained and can still run tasks.
func Draining(n *api.Node) bool {
	return n != nil && n.Spec.Availability == api.NodeAvailabilityDrain && !IsDown(n)
}

// IsDown reports whether the heartbeats of a node, which may be nil, have ended.
func IsDown(n *api.Node) bool { return n != nil && n.Status.State == api.NodeStatus_DOWN }

// asSeenBy returns a node as the leader sees it. The leader's own node is never
// down: its agent runs in the same process, so missing heartbeats mean that the
// machine stood still. The agent registers again within a second. A node that shuts down is drained.
func asSeenBy(n *api.Node, leader string) *api.Node {
	if swarmspec.ShutsDown(n) {
		n = asDrained(n)
	}
	if n.ID != leader || !IsDown(n) {
		return n
	}
	n = n.Copy()
	n.Status.State = api.NodeStatus_UNKNOWN
	return n
}

// asDrained returns a node that shuts down as a drained one. It stops its tasks itself, in its own order and time, so the
// drain only starts stand-ins, all at once, and stops the tasks whose stand-ins serve.
func asDrained(n *api.Node) *api.Node {
	n = n.Copy()
	n.Spec.Availability = api.NodeAvailabilityDrain
	if n.Spec.Annotations.Labels == nil {
		n.Spec.Annotations.Labels = map[string]string{}
	}
	n.Spec.Annotations.Labels[LabelDrainDeadline] = "24h"
	return n
}

// CanMove reports whether another node could run a task. That node may be unavailable at the
// moment, since an operator can change that before the deadline.
func CanMove(service *api.Service, t *api.Task, nodes map[string]*api.Node) bool {
	if service.Spec.GetReplicated() == nil || traits.OfTask(t).Pinned() {
		return false
	}
	for id, n := range nodes {
		if id != t.NodeID && specs.CanRun(&service.Spec.Task, n) {
			return true
		}
	}
	return false
}

// vacating returns View.Vacating. nodes are all nodes.
func vacating(tx store.ReadTx, nodes map[string]*api.Node) map[string]bool {
	busy := map[string]bool{}
	for id, n := range nodes {
		if !Draining(n) {
			continue
		}
		busy[id] = slices.ContainsFunc(storepeek.TasksOn(tx, id), func(t *api.Task) bool {
			if !task.Occupies(t) || taskstate.Suspended(t.Annotations.Labels) {
				return false
			}
			service := storepeek.Service(tx, t.ServiceID)
			if service == nil {
				return false
			}
			return !specs.Managed(service) || runsMigration(t) || CanMove(service, t, nodes)
		})
	}
	return busy
}

// Balance summarizes the tasks of the whole cluster, for services whose tasks may move.
type Balance struct {
	Load   map[string]int // live tasks of all services, by node ID
	Moving bool           // a task is being moved
}

// BalanceOf returns the balance of a cluster with these tasks.
func BalanceOf(tasks iter.Seq[*api.Task]) *Balance {
	b := &Balance{Load: map[string]int{}}
	for t := range tasks {
		if task.ToldToStop(t) || task.Ended(t) {
			continue
		}
		state := taskstate.Of(t)
		failing := !state.Restart.FailingSince.IsZero()
		if failing && t.Status.State < api.TaskStateRunning {
			continue // each of its restarts is on another node
		}
		b.Load[t.NodeID]++
		if state.Rebalance.Replaces != "" {
			b.Moving = true
		}
	}
	return b
}

// Room is what no task has reserved, by node ID.
type Room map[string]placement.Amount

// Fits reports whether a node has an amount.
func (r Room) Fits(nodeID string, a placement.Amount) bool {
	left := r[nodeID].Minus(a)
	lacksMemory, lacksCPU := a.Bytes > 0 && left.Bytes < 0, a.NanoCPUs > 0 && left.NanoCPUs < 0
	return !lacksMemory && !lacksCPU
}

// roomFor returns the room on the nodes of those tasks of a service that need more than they have.
func roomFor(tx store.ReadTx, v View) Room {
	if v.Service == nil {
		return nil
	}
	free := Room{}
	for _, t := range v.Tasks {
		more, n := specs.Growth(&t.Spec, &v.Service.Spec.Task), v.Nodes[t.NodeID]
		grows := more.Bytes > 0 || more.NanoCPUs > 0
		described := n != nil && n.Description != nil && n.Description.Resources != nil
		if _, known := free[t.NodeID]; known || !grows || !described {
			continue
		}
		left := placement.Amount{Bytes: n.Description.Resources.MemoryBytes, NanoCPUs: n.Description.Resources.NanoCPUs}
		for o := range storepeek.EachTaskOn(tx, t.NodeID) {
			if !task.Ended(o) {
				left = left.Minus(placement.Reserved(&o.Spec))
			}
		}
		free[t.NodeID] = left
	}
	return free
}
