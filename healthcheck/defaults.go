// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/judge"
)

// Docker's defaults, for fields that the spec leaves unset, so that a spec
// written for Docker means the same here.
const (
	// DefaultInterval is the wait after a probe, once the container has passed.
	DefaultInterval = judge.DockerInterval
	// DefaultTimeout is how long a probe may run.
	DefaultTimeout = 30 * time.Second
	// DefaultRetries is how many failures in a row make a container unhealthy.
	DefaultRetries = 3
	// DefaultStartPeriod gives no grace. How long a start takes depends on the
	// workload, and a guess would hide containers that never start.
	DefaultStartPeriod = 0 * time.Second
	// MaxStartInterval caps the default wait until the first pass, so that a
	// long interval does not hold back a container that is ready after three
	// seconds. 5 s is Docker's default of StartInterval.
	MaxStartInterval = judge.DockerStartInterval
)

// Defaults for a service that publishes a port. Nothing else notices that a
// container behind a redirect is dead, so the verdict has to come in seconds.
// StartPeriod stays as it is: it depends on the workload.
const (
	PublishedInterval = 5 * time.Second
	// PublishedTimeout is short because the probes of a task never overlap: a
	// long timeout delays the verdict to retries x (interval + timeout).
	PublishedTimeout = 3 * time.Second
	PublishedRetries = 2
)

// MinDuration is the shortest duration that a spec may ask for, as in Docker.
// Anything shorter is a mistake in the unit, and would be a busy loop.
const MinDuration = judge.MinWait

// MaxLog is how many results inspect shows, as in Docker.
const MaxLog = judge.MaxLog

const (
	// DefaultSlots is how many Exec probes are being started at a time on a node.
	// Starting a process in a container costs tens of milliseconds of CPU; a hundred
	// at once stall the machine, and then all of them time out. A probe that waits
	// for its answer costs nothing, and has no slot.
	DefaultSlots = 8
	// DefaultLightSlots is the same for probes that start no process.
	DefaultLightSlots = 256
	// SlotLimit is how long the start of a probe may keep its slot. One that takes
	// longer probably waits for its container, and not for a processor.
	SlotLimit = 2 * time.Second
	// LateAfter is how long a probe may be due without running until it is late.
	LateAfter = time.Second
	// KillLimit is how long a killed probe may take to end. One that takes longer
	// is stuck in the kernel: it counts as a failure.
	KillLimit = 10 * time.Second
)

// PoolRepair is the longest time that a redirect stays wrong after it could not be
// loaded: the period of package traffic's audit.
const PoolRepair = 5 * time.Second

// PoolWait is how long a healthy task that is told to stop keeps running while an overloaded
// host has not removed it from the pools. A broken packet filter delays the stop by so much.
const PoolWait = 2 * time.Minute
