// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/job"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
)

// View is what the leader knows about one service.
type View = view.View

// Change is applied to the store in full, or not at all if the objects that it is based on have changed.
type Change = intent.Change

// planners are those of a service. The first whose intents come to a change decides alone, so each may rely on the work of those
// before it. They correct the stored state, change tasks in place, repair slots, and only then replace tasks or add some.
var planners = []intent.Planner{
	planClock,
	job.PlanMigration,
	planAbsences,
	rollout.PlanCanaries,
	planReplicaIDs,
	planProbeFit,
	planLasting,
	planLabels,
	planLimits,
	planRestarts,
	rollout.PlanEvictions,
	rollout.Plan,
	planDrainMarks,
	planStandIns,
	planNewStandIns,
	planShutdowns,
	planRelief,
	planReplicas,
	planMoves,
	rollout.PlanVerdict,
	awaitReports,
}

// Plan returns the changes that a service needs now. If it needs none, the result has the guard's refusals and the time
// of the next look; zero means the next change in the store. Once the changes are applied, Plan may return more.
//
// It modifies nothing, and apart from the IDs of new tasks, its result depends only on its arguments.
func Plan(v View, now time.Time) intent.Result {
	if v.Service != nil {
		if result, decided := planSuspension(v, now); decided {
			return result
		}
	}
	s := snapshot.New(v, now)
	if v.Service == nil {
		return firstChanges(s, planOrphans)
	}
	if !specs.Managed(v.Service) {
		return firstChanges(s, slices.Insert(job.Planners(s), 0, planClock)...)
	}
	return firstChanges(s, planners...)
}

// firstChanges asks planners in turn, until the intents of one come to a change.
func firstChanges(s *snapshot.Snapshot, planners ...intent.Planner) (all intent.Result) {
	for _, planner := range planners {
		result := intent.Execute(s, planner(s)...)
		if len(result.Changes) > 0 {
			return intent.Result{Changes: result.Changes}
		}
		all.Refusals, all.Next = append(all.Refusals, result.Refusals...), loop.Earliest(all.Next, result.Next)
	}
	return all
}

// awaitReports looks again soon if a decision may depend on the report of a node, because one that says nothing new causes no event.
func awaitReports(s *snapshot.Snapshot) []intent.Intent {
	mayServeByNow := func(t *snapshot.Task) bool { return t.Reported != snapshot.Serving && t.AwaitsReport() }
	if s.Quorum().Stale || s.Tasks.Any(mayServeByNow) {
		return []intent.Intent{intent.Wait(s.Now.Add(snapshot.ReportTime))}
	}
	return nil
}
