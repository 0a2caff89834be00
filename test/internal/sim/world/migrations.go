// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// migrationTime is longer than a rollout waits for the rest of its deploy.
const migrationTime = 8 * time.Second

// versions is what the services of one name have deployed and migrated. The job of a migration outlives its service.
type versions struct {
	deployed int // the newest one that a step has named
	removed  int // deployed, when the present service was created
	migrated int // the newest one whose migration has completed, and counts for the present service

	completed []int // all of these: a deploy may name a lower version than the last
}

func (w *world) versionsOf(name string) *versions {
	if w.versions[name] == nil {
		w.versions[name] = new(versions)
	}
	return w.versions[name]
}

// noteVersion records the version of a step. A new service begins with the first one again, and needs a migration
// unless its job has that version already.
func (w *world) noteVersion(step schedule.Step) {
	v, version := w.versionsOf(step.Service), schedule.Default.With(step.Settings...)[schedule.Version]
	if step.Op == schedule.Create {
		if w.readSpecs(); w.serviceNamed(step.Service) == nil {
			v.removed = v.deployed
			if w.migrationDiffers(step.Service, version) {
				v.migrated, v.completed = 0, nil
			}
		}
	}
	v.deployed = max(v.deployed, version)
}

// migrationDiffers reports whether the leader has a job with another version for the migration of a service.
func (w *world) migrationDiffers(name string, version int) (differs bool) {
	leader := w.leader()
	if leader == nil {
		return false
	}
	leader.daemon.node.Store().View(func(tx store.ReadTx) {
		job := storepeek.ServiceNamed(tx, operator.MigrationName(name))
		if job == nil {
			return
		}
		settings, err := operator.JobSettings(job.Spec.Task.GetContainer().Env)
		if err != nil {
			w.broken(sim.Migrated, "the migration of %s: %v", name, err)
		}
		differs = settings[schedule.Version] != version
	})
	return differs
}

// migrate runs the process of a migration.
func (p *process) migrate() {
	w := p.m.w
	time.AfterFunc(migrationTime, func() {
		w.locked(func() {
			if p.revision[schedule.Migration] == schedule.BadMigration {
				p.end(1, "fails")
			} else if p.running() {
				v := w.versionsOf(p.migrates)
				v.migrated = max(v.migrated, p.revision[schedule.Version])
				v.completed = append(v.completed, p.revision[schedule.Version])
				p.end(0, "completes")
			}
		})
	})
}

// checkMigrated judges the start of a process whose version has a migration.
func (p *process) checkMigrated() {
	w, s := p.m.w, p.service
	if w.readSpecs(); p.revision.Has(schedule.Migration) && w.versionsOf(s.name).migrated < p.revision[schedule.Version] && !s.waived {
		w.broken(sim.Migrated, "%v starts before its migration has completed", p)
	}
}

// migrationWasRefused reports whether full disks may have taken all attempts of the migration that the service lacks.
func (s *service) migrationWasRefused() bool {
	migrated := slices.Contains(s.w.versionsOf(s.name).completed, s.spec[schedule.Version])
	return !migrated && s.w.refusals() > operator.MigrationRetries
}
