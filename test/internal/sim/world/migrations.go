// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"time"

	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// migrationTime is longer than a rollout waits for the rest of its deploy.
const migrationTime = 8 * time.Second

// migrate runs the process of a migration.
func (p *process) migrate() {
	w := p.m.w
	time.AfterFunc(migrationTime, func() {
		w.locked(func() {
			if p.revision[schedule.Migration] == schedule.BadMigration {
				p.end(1, "fails")
			} else if p.running() {
				w.migrated[p.migrates] = max(w.migrated[p.migrates], p.revision[schedule.Version])
				w.lastMigrated[p.migrates] = p.revision[schedule.Version]
				p.end(0, "completes")
			}
		})
	})
}

// forgetMigrations drops the versions of a removed service when a step creates another of its name. Only a last
// run of the same version still counts, because its job has stayed.
func (w *world) forgetMigrations(create schedule.Step) {
	w.readSpecs()
	first := schedule.Default.With(create.Settings...)[schedule.Version]
	if w.serviceNamed(create.Service) != nil {
		return
	}
	delete(w.migrated, create.Service)
	if w.lastMigrated[create.Service] == first {
		w.migrated[create.Service] = first
	}
}

// checkMigrated judges the start of a process whose version has a migration.
func (p *process) checkMigrated() {
	w, s := p.m.w, p.service
	if w.readSpecs(); p.revision.Has(schedule.Migration) && w.migrated[s.name] < p.revision[schedule.Version] && !s.waived {
		w.broken(sim.Migrated, "%v starts before its migration has completed", p)
	}
}

// migrationWasRefused reports whether full disks may have taken all attempts of the migration that the service lacks.
func (s *service) migrationWasRefused() bool {
	return s.w.migrated[s.name] < s.spec[schedule.Version] && s.w.refusals() > operator.MigrationRetries
}
