// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"time"

	"satld/executor"
)

const (
	// earlyLogAge is how long after its start a container's log is not yet read.
	earlyLogAge = 200 * time.Millisecond
	// earlyLogPeriod is the time between two checks whether it has ended.
	earlyLogPeriod = 5 * time.Millisecond
)

// awaitEarlyLog waits until a container has ended or has run for earlyLogAge. Clients read the log of a short
// command right after its start, which works with dockerd because that answers a start later.
func awaitEarlyLog(ctx context.Context, c executor.Snapshot, get func(id string) (executor.Snapshot, error)) {
	if c.HostConfig != nil && c.HostConfig.AutoRemove { // its log would be gone
		return
	}
	ctx, cancel := context.WithTimeout(ctx, earlyLogAge-time.Since(c.Started).Abs()) // the clock may have been set back
	defer cancel()
	for c.State == executor.Running && ctx.Err() == nil {
		time.Sleep(earlyLogPeriod)
		var err error
		if c, err = get(c.ID); err != nil {
			return // reading the log reports it
		}
	}
}
