// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
	"satld/swarmspec"
)

// LabelRebalance is the service label that lets tasks move to nodes with fewer tasks: "true".
const LabelRebalance = "satl.rebalance"

const (
	// nodeSettles is how long a node must be unchanged before tasks move there: one that
	// comes and goes gets none.
	nodeSettles = time.Minute
	// moveRetry is the wait after a move that failed. See also restsUntil.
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
		if toldToStop(t) || ended(t) {
			continue
		}
		state := taskstate.Of(t)
		failing := !state.Restart.FailingSince.IsZero()
		if failing && t.Status.State < api.TaskStateRunning {
			continue // each of its restarts is on another node
		}
		b.load[t.NodeID]++
		if state.Rebalance.Replaces != "" {
			b.moving = true
		}
	}
	return b
}

// balancePlanner moves tasks to nodes that have fewer, such as one that has returned. The new
// task serves before the old one is stopped. One task moves at a time in the whole cluster.
type balancePlanner struct{ *snapshot }

func (b balancePlanner) plan() (changes []Change, next time.Time) {
	moving := false
	for _, sl := range b.slots {
		for _, t := range sl.live() {
			if !b.moves(t) {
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
	if moving || b.Balance == nil {
		return changes, next
	}
	changing := b.rollout.Unfinished() || len(b.surplus) > 0
	if changing || b.Balance.moving {
		return nil, time.Time{}
	}
	return b.begin()
}

// finish ends a move: the new task takes over once it has served for the monitoring window,
// or it is removed if it does not start. next is the time of the next look.
func (b balancePlanner) finish(sl *slot, t *api.Task) (change Change, next time.Time) {
	others := slices.DeleteFunc(slices.Clone(sl.live()), func(o *api.Task) bool { return o.ID == t.ID })
	if b.outdated[t.ID] || b.rollout.Unfinished() {
		// The rollout replaces the others.
		updated := endMove(t)
		if len(others) > 0 {
			updated = stop(updated, b.now)
		}
		return Change{Reason: "update ends the move", Update: []*api.Task{updated}, Unchanged: others}, time.Time{}
	}
	current, next := replacement{b.snapshot, sl, forBalance, fittest(others), t}.step()
	// Data that has turned up meanwhile rules the move out.
	if current == stepFailed || current == stepStopFirst || b.waitsForVolume(t) {
		change = Change{Reason: "task could not be moved", Update: []*api.Task{stop(endMove(t), b.now)}}
		for _, o := range others {
			change.Update = append(change.Update, taskstate.With(o, func(state *taskstate.State) { state.Rebalance.FailedAt = b.now }))
		}
		return change, time.Time{}
	}
	if current != stepStop {
		return Change{}, next
	}
	change = Change{Reason: "task has moved", Update: []*api.Task{endMove(t)}}
	for _, o := range others {
		change.Update = append(change.Update, stop(o, b.now))
	}
	return change, time.Time{}
}

// endMove returns a copy of a moving task that is an ordinary task of its slot.
func endMove(t *api.Task) *api.Task {
	return taskstate.With(t, func(state *taskstate.State) { state.Rebalance.Replaces = "" })
}

// begin starts a move if the service is calm and a node has fewer tasks than another.
func (b balancePlanner) begin() (changes []Change, next time.Time) {
	own := map[string]int{}    // tasks of this service by node
	var candidates []*api.Task // one on each node
	if uint64(len(b.slots)) < b.replicas() {
		return nil, time.Time{}
	}
	for _, sl := range b.slots {
		t := b.calmTask(sl)
		if t == nil {
			return nil, time.Time{}
		}
		state := b.stateOf(t)
		if !b.mayOverlap(t, forBalance) || state.Volume.NodeID != "" {
			return nil, time.Time{} // a better balance is not worth a stop
		}
		failed := state.Rebalance.FailedAt
		if reached(failed, b.now) && failed.Add(moveRetry).After(b.now) {
			return nil, failed.Add(moveRetry)
		}
		if own[t.NodeID] == 0 {
			candidates = append(candidates, t)
		}
		own[t.NodeID]++
	}
	targets, next := b.targets()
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
	onlyForOthers := own[t.NodeID]-own[to] < 2
	if rested := b.restsUntil(t); onlyForOthers && rested.After(b.now) {
		return nil, earliest(next, rested)
	}
	return []Change{b.move(t, to)}, time.Time{}
}

// restsUntil returns until when a task that has moved does not make way for those of other services. These
// come and go, in a crash loop or with each run of a job.
func (b balancePlanner) restsUntil(t *api.Task) time.Time {
	if b.stateOf(t).Rebalance.NodeID == "" {
		return time.Time{}
	}
	return createdAt(t).Add(moveRetry)
}

// calmTask returns the only task of a slot if it serves and stays on its node, or else nil.
func (b balancePlanner) calmTask(sl *slot) *api.Task {
	live := sl.live()
	if len(live) != 1 || len(sl.stopping) > 0 {
		return nil
	}
	if !serving(live[0]) || b.lingers(live[0]) {
		return nil
	}
	return live[0]
}

// targets returns the IDs of the nodes that tasks may move to. next is when another node will have settled.
func (b balancePlanner) targets() (ids []string, next time.Time) {
	for _, id := range slices.Sorted(maps.Keys(b.Nodes)) {
		n := b.Nodes[id]
		available := n.Spec.Availability == api.NodeAvailabilityActive && n.Status.State == api.NodeStatus_READY
		if !available || !placement.Sound(n) {
			continue
		}
		if !b.eligible(n) || !canRun(&b.Service.Spec.Task, n) {
			continue
		}
		settled := swarmspec.Time(n.Meta.UpdatedAt).Add(nodeSettles)
		if settled.After(b.now) {
			next = earliest(next, settled)
			continue
		}
		ids = append(ids, id)
	}
	return ids, next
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
// cluster closer to a state without moves, unless other tasks come and go.
func improves(own, all int) bool { return own >= 2 || own == 1 && all >= 2 }

// move creates a task on another node that will take over from t.
func (b balancePlanner) move(t *api.Task, to string) Change {
	next := b.newTask(slotKey{number: t.Slot})
	bindToNode(next, to)
	taskstate.Update(next, func(state *taskstate.State) { state.Rebalance.NodeID = to })
	return replacement{b.snapshot, b.slotOf(t), forBalance, t, nil}.begin(next)
}
