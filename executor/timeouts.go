// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/executor/internal/stop"
)

const (
	// withdrawTimeout is how long a change of traffic waits for the packet filter to confirm it.
	// It covers a failed update and its retries.
	withdrawTimeout = 5 * time.Second
	// entryTimeout is how much longer a task is not reported as RUNNING, until it is in the pools, if no other one serves.
	// It fits into the time that a rollout allows for a start.
	entryTimeout = 30 * time.Second
	// probeStopTimeout is how long a stop waits for a running probe to end.
	probeStopTimeout = 2 * time.Second
	// killTimeout bounds the removal of a run's processes.
	killTimeout = stop.KillLimit
	// slowDiskAfter is how long a stop waits for its record to be saved before it logs a
	// warning.
	slowDiskAfter = time.Second
	// pipeSkew is how much later than a line of stderr an older line of stdout may reach the log.
	pipeSkew = time.Second
	// closeTimeout is how long a stopping daemon waits for unfinished work.
	closeTimeout = 2 * killTimeout
)
