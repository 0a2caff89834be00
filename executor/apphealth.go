// SPDX-License-Identifier: BSD-2-Clause

package executor

import "satld/internal/model/condition"

// SetAppHealth records what the verdicts on this node's applications mean for its tasks, by container ID.
// Nothing is wrong with those that are missing.
func (e *Executor) SetAppHealth(apps map[string]condition.App) {
	s := e.taskExecutor.supervisor
	for _, c := range s.registry.all() {
		rec := c.record()
		app := apps[rec.ID]
		if app == rec.App || !rec.State.Live() {
			continue
		}
		s.records.updateAsync(c, func(r *Record) { r.App = app })
		if app.Avoided() != rec.App.Avoided() {
			e.bg.Go(func() { s.backends.update(e.bg.ctx, c) })
		}
	}
}
