// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// LabelRebalance is the service label that lets tasks move to nodes with fewer tasks: "true".
const LabelRebalance = specs.LabelRebalance

const (
	// nodeSettles is how long a node must be unchanged before tasks move there: one that
	// comes and goes gets none.
	nodeSettles = time.Minute
	// moveRetry is the wait after a move that failed. A task that has moved rests for as long before it makes way
	// for those of other services. These come and go, in a crash loop or with each run of a job.
	moveRetry = time.Hour
)

// planMoves moves tasks to nodes that have fewer, such as one that has returned. One task moves at a time in the whole cluster.
func planMoves(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Live.Only((*snapshot.Task).Moves) {
		intents = append(intents, continueMove(s, t))
	}
	if len(intents) > 0 || s.Balance == nil {
		return intents
	}
	if s.Rollout.Unfinished() || s.ScalesDown || s.Balance.Moving {
		return nil
	}
	return []intent.Intent{beginMove(s)}
}

// continueMove returns the replacement that a moving task belongs to, unless an update ends it.
func continueMove(s *snapshot.Snapshot, t *snapshot.Task) intent.Intent {
	const reason = "update ends the move"
	others := t.Slot.Live.Without(t)
	if !t.Outdated && !s.Rollout.Unfinished() {
		return intent.Replace{Cause: cause.Rebalance, Slot: t.Slot, Old: others, Next: t}
	}
	ordinary := t.Edit()
	ordinary.State.Rebalance.Replaces = ""
	if len(others) == 0 {
		return intent.Update(reason, ordinary)
	}
	// The rollout replaces the others.
	return intent.Stop{Cause: cause.Superseded, Tasks: []*snapshot.Draft{ordinary}, With: intent.Write{Reason: reason, Unchanged: others}}
}

// beginMove starts a move if the service is calm and a node has fewer tasks than another.
func beginMove(s *snapshot.Snapshot) intent.Intent {
	own := map[string]int{}      // tasks of this service by node
	var candidates snapshot.List // one on each node
	if uint64(len(s.Slots)) < s.Replicas {
		return intent.Wait{}
	}
	for _, sl := range s.Slots {
		if !isCalm(sl) {
			return intent.Wait{}
		}
		t := sl.Live[0]
		if !t.Overlaps(cause.Rebalance) || t.State.Volume.NodeID != "" {
			return intent.Wait{} // a better balance is not worth a stop
		}
		if failed := t.State.Rebalance.FailedAt; s.Reached(failed) && failed.Add(moveRetry).After(s.Now) {
			return intent.Wait(failed.Add(moveRetry))
		}
		if own[t.NodeID] == 0 {
			candidates = append(candidates, t)
		}
		own[t.NodeID]++
	}
	targets, next := moveTargets(s)
	if len(targets) == 0 || len(candidates) == 0 {
		return intent.Wait(next)
	}
	load := s.Balance.Load
	busier := func(x, y string) int { return cmp.Or(cmp.Compare(own[x], own[y]), cmp.Compare(load[x], load[y])) }
	to := slices.MinFunc(targets, busier)
	t := slices.MaxFunc(candidates, func(x, y *snapshot.Task) int { return busier(x.NodeID, y.NodeID) })
	if !improves(own[t.NodeID]-own[to], load[t.NodeID]-load[to]) || strands(s, own, t, to) {
		return intent.Wait(next)
	}
	onlyForOthers, hasMoved := own[t.NodeID]-own[to] < 2, t.State.Rebalance.NodeID != ""
	if rested := task.CreatedAt(t.Task).Add(moveRetry); onlyForOthers && hasMoved && rested.After(s.Now) {
		return intent.Wait(loop.Earliest(next, rested))
	}
	successor := s.NewTask(t.Slot.Key)
	specs.BindToNode(successor.Task, &successor.State, to)
	successor.State.Rebalance.NodeID = to
	return intent.Replace{Cause: cause.Rebalance, Slot: t.Slot, Old: snapshot.List{t}, Create: successor}
}

// isCalm reports whether a slot has only one task, which serves and stays on its node.
func isCalm(sl *snapshot.Slot) bool {
	if len(sl.Live) != 1 || len(sl.Stopping) > 0 {
		return false
	}
	return sl.Live[0].Reported == snapshot.Serving && !sl.Live[0].Lingers
}

// moveTargets returns the IDs of the nodes that tasks may move to. next is when another node will have settled.
func moveTargets(s *snapshot.Snapshot) (ids []string, next time.Time) {
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		n := s.Nodes[id]
		available := n.Spec.Availability == api.NodeAvailabilityActive && n.Status.State == api.NodeStatus_READY
		if !available || !placement.Sound(n) {
			continue
		}
		if !s.Eligible(n) || !specs.CanRun(&s.Service.Spec.Task, n) {
			continue
		}
		settled := swarmspec.Time(n.Meta.UpdatedAt).Add(nodeSettles)
		if settled.After(s.Now) {
			next = loop.Earliest(next, settled)
			continue
		}
		ids = append(ids, id)
	}
	return ids, next
}

// strands reports whether a move leaves more nodes without a task that they reach. own counts the tasks by node.
func strands(s *snapshot.Snapshot, own map[string]int, t *snapshot.Task, to string) bool {
	if own[t.NodeID] > 1 || len(t.Networks) == 0 {
		return false
	}
	cuts := s.Cuts()
	others := slices.DeleteFunc(slices.Collect(maps.Keys(own)), func(id string) bool { return id == t.NodeID })
	return cuts.Stranded(others, to) > cuts.Stranded(others, t.NodeID)
}

// improves reports whether a move makes the cluster more even. own and all are how many more
// tasks the old node has than the new one: of this service, and in total. Each move brings the
// cluster closer to a state without moves, unless other tasks come and go.
func improves(own, all int) bool { return own >= 2 || own == 1 && all >= 2 }
