// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/internal/model/facts"
	"satld/internal/util/loop"
)

// noteLasting records that a task has run for longer than a one-time command. The leader must know that while
// the task still runs, because its node may never report its end.
func (r *run) noteLasting(ctx context.Context) {
	// A new daemon may have adopted a process that ended long ago, and has yet to learn of that.
	const least = time.Second
	if loop.Sleep(ctx, max(time.Until(r.c.record().Started.Add(facts.BriefRun)), least)) {
		r.records.updateAsync(r.c, func(rec *Record) { rec.Alone.Lasted = rec.Alone.Lasted || rec.State.Up() })
	}
}
