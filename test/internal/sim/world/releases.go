// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/rolloutstate"
	"satld/internal/store/storepeek"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// checkRelease compares a stacked service with its migration when a command has changed its version. It must precede read.
func (s *service) checkRelease(tx store.ReadTx, stored *api.Service) {
	name := stored.Spec.Annotations.Name // s has none before its first read
	job := storepeek.ServiceNamed(tx, operator.MigrationName(name))
	if job == nil || stored.Meta.Version.Index < s.version {
		return
	}
	ran := job.JobStatus.JobIteration.Index > s.migrationRun
	s.migrationRun = max(s.migrationRun, job.JobStatus.JobIteration.Index)
	spec, _ := operator.Settings(stored.Spec.Annotations.Labels, 0) // read reports the error
	status := cmp.Or(stored.UpdateStatus, &api.UpdateStatus{})
	automatic := rolloutstate.Of(status).Trigger == rolloutstate.Automatic
	if status.State == api.UpdateStatus_ROLLBACK_PAUSED { // its message no longer says who began it
		automatic = !s.askedBack
	}
	commanded := spec[schedule.Version] != s.spec[schedule.Version] && !automatic
	migrates := spec.Has(schedule.Stacked) && spec.Has(schedule.Migration)
	if !commanded || !migrates {
		return
	}
	if ran && status.State >= api.UpdateStatus_ROLLBACK_STARTED {
		s.w.broken(sim.Released, "the rollback of %s runs its migration", name)
	}
	if ran && s.w.versionsOf(name).migrated == spec[schedule.Version] {
		return // its own migration has completed, and the next deploy has begun since the last check
	}
	migration, err := operator.JobSettings(job.Spec.Task.GetContainer().Env)
	if err != nil || migration[schedule.Version] != spec[schedule.Version] {
		s.w.broken(sim.Released, "%s has %v, and its migration %v: %v", name, spec, migration, err)
	}
}

// halfDeployed says how the leader has left a deploy of the service unfinished, or returns "".
func (s *service) halfDeployed(tx store.ReadTx) string {
	job := storepeek.ServiceNamed(tx, operator.MigrationName(s.name))
	led := s.spec[schedule.Stacked] >= schedule.Led && s.spec.Has(schedule.Migration)
	if job == nil || !led || s.removed || s.cancelled {
		return ""
	}
	migration, err := operator.JobSettings(job.Spec.Task.GetContainer().Env)
	if err != nil {
		return err.Error()
	}
	version := migration[schedule.Version]
	reached := slices.ContainsFunc(s.specs, func(spec schedule.Service) bool { return spec[schedule.Version] >= version })
	for t := range storepeek.EachTaskOf(tx, s.id) { // an update can be rolled back between two checks
		spec, err := operator.Settings(t.ServiceAnnotations.Labels, 0)
		if err != nil {
			return err.Error()
		}
		reached = reached || spec[schedule.Version] >= version
	}
	if version <= s.w.versionsOf(s.name).removed {
		return "" // an undo or a rollback has returned the migration to the version of a removed service
	}
	completed := migration[schedule.Migration] == schedule.GoodMigration && s.w.versionsOf(s.name).migrated >= version
	if completed && !reached && !s.lostRoute() {
		return fmt.Sprintf("the migration of %s to v%d has completed, and the deploy does not go on", s.name, version)
	}
	if s.spec[schedule.Stacked] == schedule.Atomically && !reached {
		return fmt.Sprintf("the atomic deploy of %s v%d is not undone", s.name, version)
	}
	return ""
}

// answered judges what a command has written. A rollback that begins later is not the operator's.
func (w *world) answered(step schedule.Step) {
	w.readSpecs()
	if s := w.serviceNamed(step.Service); s != nil {
		s.askedBack = false
		s.release() // the next command may undo this one before a tick
	}
}

// renamed reports whether a deploy or a rollback has replaced the service with one of its other name.
func (s *service) renamed(tx store.ReadTx) bool {
	name := schedule.OtherName(s.name)
	if name == "" || storepeek.Service(tx, s.id) != nil {
		return false
	}
	other := storepeek.ServiceNamed(tx, name)
	return other != nil && other.Meta.Version.Index > s.version // or else this store is behind
}

// currentName returns the name that the service of a step has after all renames so far.
func (w *world) currentName(name string) string {
	if other := schedule.OtherName(name); other != "" && w.serviceNamed(other) != nil {
		return other
	}
	return name
}
