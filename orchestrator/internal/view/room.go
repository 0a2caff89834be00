// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"iter"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
)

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
type Room map[string]specs.Amount

// Fits reports whether a node has an amount.
func (r Room) Fits(nodeID string, a specs.Amount) bool {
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
		left := specs.Amount{Bytes: n.Description.Resources.MemoryBytes, NanoCPUs: n.Description.Resources.NanoCPUs}
		for o := range storepeek.EachTaskOn(tx, t.NodeID) {
			if !task.Ended(o) {
				left = left.Minus(specs.Reserved(&o.Spec))
			}
		}
		free[t.NodeID] = left
	}
	return free
}
