// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/orchestrator/internal/placement"
	"satld/swarmspec"
)

const (
	// LabelRebalance is the service label that lets tasks move to nodes with fewer tasks:
	// "true".
	LabelRebalance = "satl.rebalance"
	// LabelMoves is set on a task that is to take over from another one in its slot, and has
	// the ID of that task.
	LabelMoves = "satl.rebalance.moves"
	// LabelMoveFailed is the time at which moving a task failed.
	LabelMoveFailed = "satl.rebalance.failed"
	// labelMovedTo is the ID of the node that a task was moved to. A constraint binds the task
	// to it, but not its successors.
	labelMovedTo = "satl.rebalance.node"
)

const (
	// nodeSettles is how long a node must be unchanged before tasks move there: one that
	// comes and goes gets none.
	nodeSettles = time.Minute
	// moveRetry is the wait after a move that failed.
	moveRetry = time.Hour
)

// balance summarizes the tasks of the whole cluster, for services whose tasks may move.
type balance struct {
	load   map[string]int // live tasks of all services, by node ID
	moving bool           // a task is being moved
}

// rebalances reports whether a service's tasks may move to other nodes.
func rebalances(s *api.Service) bool {
	return s != nil && s.Spec.GetReplicated() != nil && s.Spec.Annotations.Labels[LabelRebalance] == "true"
}

func balanceOf(tasks iter.Seq[*api.Task]) *balance {
	b := &balance{load: map[string]int{}}
	for t := range tasks {
		restarts := label(t, LabelFailing) != "" && t.Status.State < api.TaskStateRunning // each time on another node
		if t.DesiredState > api.TaskStateRunning || ended(t) || restarts {
			continue
		}
		b.load[t.NodeID]++
		if moves(t) {
			b.moving = true
		}
	}
	return b
}

func moves(t *api.Task) bool { return label(t, LabelMoves) != "" }

// balancePlanner moves tasks to nodes that have fewer, such as one that has returned. The new
// task serves before the old one is stopped. One task moves at a time in the whole cluster.
type balancePlanner struct{ *snapshot }

func (b balancePlanner) plan() (changes []Change, next time.Time) {
	moving := false
	for _, sl := range b.slots {
		for _, t := range sl.live() {
			if !moves(t) {
				continue
			}
			moving = true
			change, at := b.finish(sl, t)
			if len(change.Update) > 0 {
				changes = append(changes, change)
			}
			next = earliest(next, at)
		}
	}
	if moving || b.Balance == nil || b.Balance.moving || b.rollout.active || b.rollout.paused || len(b.surplus) > 0 {
		return changes, next
	}
	return b.begin()
}

// finish ends a move: the new task takes over once it has served for the monitoring window,
// or it is removed if it does not start. next is the time of the next look.
func (b balancePlanner) finish(sl *slot, t *api.Task) (change Change, next time.Time) {
	others := slices.DeleteFunc(slices.Clone(sl.live()), func(o *api.Task) bool { return o.ID == t.ID })
	deadline, _ := sl.startDeadline(t, b.now)
	switch {
	case b.outdated[t.ID] || b.rollout.active || b.rollout.paused: // the rollout replaces the others
		change = Change{Reason: "update ends the move", Update: []*api.Task{t.Copy()}, Unchanged: others}
		if len(others) > 0 {
			change.Update[0] = stop(t, b.now)
		}
		delete(change.Update[0].Annotations.Labels, LabelMoves)
		return change, time.Time{}
	case ended(t), b.nodeLost(t), waitsForVolume(t), !deadline.IsZero() && !deadline.After(b.now):
		change = Change{Reason: "task could not be moved", Update: []*api.Task{stop(t, b.now)}}
		delete(change.Update[0].Annotations.Labels, LabelMoves)
		for _, o := range others {
			o = o.Copy()
			setLabel(o, LabelMoveFailed, formatTime(b.now))
			change.Update = append(change.Update, o)
		}
		return change, time.Time{}
	case !serving(t):
		return Change{}, deadline
	}
	if at := since(t).Add(b.rollout.config.window); at.After(b.now) && slices.ContainsFunc(others, serving) {
		return Change{}, at
	}
	t = t.Copy()
	delete(t.Annotations.Labels, LabelMoves)
	change = Change{Reason: "task has moved", Update: []*api.Task{t}}
	for _, o := range others {
		change.Update = append(change.Update, stop(o, b.now))
	}
	return change, time.Time{}
}

// begin starts a move if the service is calm and a node has fewer tasks than another.
func (b balancePlanner) begin() (changes []Change, next time.Time) {
	own := map[string]int{}    // tasks of this service by node
	var candidates []*api.Task // one on each node
	if uint64(len(b.slots)) < b.replicas() {
		return nil, time.Time{}
	}
	for _, sl := range b.slots {
		live := sl.live()
		if len(live) != 1 || !serving(live[0]) || len(sl.stopping) > 0 || b.lingers(live[0]) {
			return nil, time.Time{}
		}
		t := live[0]
		if swarmspec.HasData(t) || label(t, LabelVolumeNode) != "" {
			return nil, time.Time{} // its mounts decide where it runs
		}
		if failed := labelTime(t, LabelMoveFailed); !failed.IsZero() && failed.Add(moveRetry).After(b.now) && !failed.After(b.now) {
			return nil, failed.Add(moveRetry)
		}
		if own[t.NodeID]++; own[t.NodeID] == 1 {
			candidates = append(candidates, t)
		}
	}
	var targets []string
	for _, id := range slices.Sorted(maps.Keys(b.Nodes)) {
		n := b.Nodes[id]
		if !b.eligible(n) || !placement.Serves(n) || !canRun(&b.Service.Spec.Task, n) || n.Spec.Availability != api.NodeAvailabilityActive || n.Status.State != api.NodeStatus_READY {
			continue
		}
		if at := swarmspec.Time(n.Meta.UpdatedAt).Add(nodeSettles); at.After(b.now) {
			next = earliest(next, at)
			continue
		}
		targets = append(targets, id)
	}
	if len(targets) == 0 || len(candidates) == 0 {
		return nil, next
	}
	busier := func(x, y string) int {
		return cmp.Or(cmp.Compare(own[x], own[y]), cmp.Compare(b.Balance.load[x], b.Balance.load[y]))
	}
	to := slices.MinFunc(targets, busier)
	t := slices.MaxFunc(candidates, func(x, y *api.Task) int { return busier(x.NodeID, y.NodeID) })
	if !improves(own[t.NodeID]-own[to], b.Balance.load[t.NodeID]-b.Balance.load[to]) || b.strands(own, t, to) {
		return nil, next
	}
	return []Change{b.move(t, to)}, time.Time{}
}

// strands reports whether a move leaves more nodes without a task that they reach. own counts the tasks by node.
func (b balancePlanner) strands(own map[string]int, t *api.Task, to string) bool {
	if own[t.NodeID] > 1 || len(t.Networks) == 0 {
		return false
	}
	cuts := placement.CutsOf(slices.Collect(maps.Values(b.Nodes)))
	others := slices.DeleteFunc(slices.Collect(maps.Keys(own)), func(id string) bool { return id == t.NodeID })
	return cuts.Stranded(others, to) > cuts.Stranded(others, t.NodeID)
}

// improves reports whether a move makes the cluster more even. own and all are how many more
// tasks the old node has than the new one: of this service, and in total. Each move brings the
// cluster closer to a state without moves, so tasks never move back and forth.
func improves(own, all int) bool { return own >= 2 || own == 1 && all >= 2 }

// move creates a task on another node that will take over from t.
func (b balancePlanner) move(t *api.Task, to string) Change {
	next := b.newTask(slotKey{number: t.Slot}, false)
	bindToNode(next, to)
	setLabel(next, labelMovedTo, to)
	setLabel(next, LabelMoves, t.ID)
	return Change{Reason: "task moves to another node", Create: []*api.Task{next}, Unchanged: []*api.Task{t}}
}
