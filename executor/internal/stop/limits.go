// SPDX-License-Identifier: BSD-2-Clause

// Package stop decides the steps of a container's stop. Step is a pure function: the container's goroutine
// performs each Action, and passes its outcome back. The end of the process ends a stop at any stage.
package stop

import (
	"time"

	"satld/healthcheck"
)

// Stage is what a stop waits for.
type Stage int

// The stages, in their order. Only a task that was in traffic, and is not stopped for its health, has all of them.
const (
	Running     Stage = iota // nothing: there is no stop
	Announcing               // for all nodes to know its successor, while it still serves: AnnounceLimit
	Withdrawing              // for all packet filters to drop it from their pools: ConfirmLimit
	Draining                 // for Order.Drain, and then for its clients to stay away for QuietTime: DrainLimit
	HandingOver              // for all nodes to send its address to other tasks: the rest of ConfirmLimit, or TakeoverLimit
	Settling                 // for it to be unused for SettleQuiet: SettleLimit
	Saving                   // for the disk, or the next daemon could take an unhealthy task that exits with 0 for a completed one
	Commanding               // for its stop command: the grace period
	Signalling               // for the stop signal to be sent
	Exiting                  // for its process to end: the rest of the grace period, at least SignalReserve
	Killing                  // for SIGKILL to work: KillLimit
	Stuck                    // nothing: it has survived SIGKILL
)

// The limits of a stop.
const (
	AnnounceLimit = 15 * time.Second
	// ConfirmLimit is long, because a healthy task should outlast an overloaded host.
	ConfirmLimit = healthcheck.PoolWait
	// TakeoverLimit is for a task that is not drained. It is short, because its replacement waits too. Packets
	// that other nodes send after the removal of its interface get no answer.
	TakeoverLimit = time.Second

	DrainLimit = healthcheck.DrainBound
	// QuietTime allows for a client that sends a request every two seconds.
	QuietTime = 3 * time.Second
	// WatchTime is how long a server is watched at least. Only its counters show datagrams, and
	// connections that the client has closed first.
	WatchTime = 500 * time.Millisecond
	// answerTime is how long a request without an answer counts as being served. The limit is for
	// protocols in which the client has the last word.
	answerTime = 10 * time.Second
	// SettleQuiet is needed because a server that shuts down drops the connections that it has not accepted,
	// or whose requests it has not read.
	SettleQuiet = 250 * time.Millisecond
	SettleLimit = 2 * time.Second

	// EndlessCommand limits a stop command if the grace period has no end.
	EndlessCommand = 10 * time.Minute
	// DyingTime is how long the signal waits for the processes of a killed stop command to end.
	DyingTime     = time.Second
	SignalReserve = 2 * time.Second
	KillLimit     = 10 * time.Second

	// poll is the time between two samples of a drain, and between two attempts to kill.
	poll = time.Second
)
