// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"time"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// Watch is the window in which a new task must serve without a break.
type Watch struct {
	Since, Until   time.Time
	AwaitsListener bool // it begins once the task listens; the times are then zero
}

// Watches returns the windows that are open, by the IDs of their tasks.
func Watches(s *snapshot.Snapshot) map[string]Watch {
	all := map[string]Watch{}
	for _, p := range s.Progress() {
		if !p.AwaitsProof() {
			continue
		}
		if p.New.AwaitsListener() {
			all[p.New.ID] = Watch{AwaitsListener: true}
			continue
		}
		proven, until := replacing(s, p).Proven(s)
		if !proven && p.New.Sound() && condition.Of(p.New.Task).Unconfirmed {
			until = task.Since(p.New.Task).Add(s.Window()) // this time counts once its next probe passes
		}
		if until.After(s.Now) {
			all[p.New.ID] = Watch{Since: until.Add(-s.Window()), Until: until}
		}
	}
	return all
}
