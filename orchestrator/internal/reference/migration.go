// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// migrationPlanner applies the rules of jobs to the migration of a Compose project. That is stored as a replicated
// service, because a mode cannot change, whereas a file may add or drop the condition, and earlier clients send that mode.
//
// Rules: docs/reference/jobs.md.
type migrationPlanner struct{ *snapshot }

// mayMigrate reports whether a spec has the settings that all releases of `satl compose` give a migration. A server may have them too.
func mayMigrate(spec *api.ServiceSpec) bool {
	continues := spec.Update != nil && spec.Update.FailureAction == api.UpdateConfig_CONTINUE
	return continues && spec.GetReplicated() != nil && !restart.Always(&spec.Task)
}

// migrates reports whether the service is a migration. It stays one if an earlier client drops the mark during a run.
func (v View) migrates() bool {
	if traits.LifetimeOf(&v.Service.Spec) == traits.Migration {
		return true
	}
	return mayMigrate(&v.Service.Spec) && slices.ContainsFunc(v.Tasks, runsMigration)
}

func runsMigration(t *api.Task) bool {
	return occupies(t) && traits.TaskLifetime(t) == traits.Migration
}

// mustFinish reports whether a task is a running attempt of a migration, which other planners leave alone.
func (s *snapshot) mustFinish(t *api.Task) bool { return s.isAttempt(t) && !ended(t) }

// isAttempt reports whether a task of a migration was told to start, and is still wanted.
func (s *snapshot) isAttempt(t *api.Task) bool {
	if !s.migration || !isLive(t) || jobrun.Waits(t) {
		return false
	}
	if s.forcedOut(t) || s.replacesAnother(t) {
		return false
	}
	return !s.outdated[t.ID] || s.beganAsMigration(t)
}

// beganAsMigration reports whether an old task is meant to end. The service may have been a server until now.
func (s *snapshot) beganAsMigration(t *api.Task) bool {
	if traits.TaskLifetime(t) == traits.Migration {
		return true
	}
	version := s.specVersionOf(t)
	if version == nil {
		return false
	}
	own := revision.Read(s.tx, s.Service).Having(version.Index)
	return own != nil && mayMigrate(own.Spec)
}

// earlierRunGoesOn reports whether a migration's new tasks must wait for an attempt with an older spec.
func (s *snapshot) earlierRunGoesOn() bool {
	return s.migration && slices.ContainsFunc(s.Tasks, func(t *api.Task) bool { return s.outdated[t.ID] && s.mustFinish(t) })
}

// runsAgain reports whether a migration was deployed again after the last task of a slot had failed.
func (s *snapshot) runsAgain(last *api.Task) bool {
	if !s.migration || s.outdated[last.ID] || last.Status.State == api.TaskStateCompleted {
		return false
	}
	return !sameVersion(s.specVersionOf(last), s.Service.SpecVersion)
}

func (m migrationPlanner) plan() (changes []Change, next time.Time) {
	if !m.migration {
		return nil, time.Time{}
	}
	for _, t := range m.Tasks {
		decided, at := m.planTask(t)
		changes, next = append(changes, decided...), earliest(next, at)
	}
	return changes, next
}

func (m migrationPlanner) planTask(t *api.Task) (changes []Change, next time.Time) {
	// While there is a model, the slot would get the old spec again.
	if jobrun.Waits(t) && m.outdated[t.ID] && m.model == nil {
		return []Change{{Reason: "migration's task is replaced before its start", Update: []*api.Task{remove(t, m.now)}}}, time.Time{}
	}
	if !m.isAttempt(t) {
		return nil, time.Time{}
	}
	if !ended(t) {
		return m.planAttempt(t, m.interrupt)
	}
	if why := endedByNode(t); why != "" || m.isFinal(t) {
		return m.interrupt(t, why), time.Time{}
	}
	return nil, time.Time{} // restartPlanner applies its policy
}

// interrupt ends an attempt, and repeats it if its restart policy allows that. why is "" if it has ended by itself.
func (m migrationPlanner) interrupt(t *api.Task, why string) []Change {
	old, repeats := m.endAttempt(t, why)
	change, r := Change{Reason: "migration's attempt has ended", Update: []*api.Task{old}}, restartPlanner(m)
	if repeats {
		r.addSuccessor(&change, m.slotOf(t), old, r.used(t), m.now)
	} else {
		r.chargeCurrentSpec(old) // its slot stays empty until the next deploy
	}
	return []Change{change}
}

// AbandonMigration lets the running tasks of a migration finish, and keeps others from starting until the next deploy,
// as a rollback does with a job. It leaves any other service as it is.
func AbandonMigration(tx store.Tx, serviceID string, now time.Time) error {
	if storepeek.Service(tx, serviceID) == nil {
		return nil
	}
	v := viewOf(tx, serviceID, "")
	if !v.migrates() {
		return nil
	}
	m := migrationPlanner{newSnapshot(v, now)}
	var change Change
	for _, t := range findLive(v.Tasks) {
		if jobrun.Waits(t) {
			t, _ = m.endAttempt(t, "its deploy was rolled back")
			restartPlanner(m).chargeCurrentSpec(t)
		}
		t = taskstate.With(t, func(state *taskstate.State) { state.Restart.End = taskstate.NeverRestarted })
		change.Update = append(change.Update, t)
	}
	return applied(tx, change)
}
