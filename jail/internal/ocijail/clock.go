// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"sync"
	"time"

	"satld/internal/host/bsdsys"
	"satld/internal/util/keylock"
)

// jailClocks has the CPU time of each jail whose usage was read. No figure of the system is enough by
// itself. The cputime of rctl(8) has whole seconds. Its pcpu is an estimate, to which each short process
// adds up to 100 %. The times of processes are exact, but lack those that were reaped outside of the jail.
type jailClocks struct {
	reading keylock.Locks // keeps the readings of a jail in order

	mu    sync.Mutex
	clock map[string]cpuClock
}

// cpuClock is the CPU time of a jail at a moment.
type cpuClock struct {
	at        time.Time
	used      time.Duration
	processes time.Duration // of its processes at that moment, and of the children that they had reaped
}

// maxClockGap is the longest time between two readings from which a client computes the load.
const maxClockGap = 10 * time.Second

// next returns the clock at a later reading; counted is the cputime of rctl(8). The clock advances with
// the processes, and never goes back. It catches up with counted only after a gap, where the jump
// does not show as load.
func (c cpuClock) next(now time.Time, counted, processes time.Duration) cpuClock {
	used := c.used + max(0, processes-c.processes)
	if c.at.IsZero() || now.Sub(c.at) > maxClockGap {
		used = max(used, counted)
	}
	return cpuClock{now, used, processes}
}

func (j *jailClocks) read(ctx context.Context, name string, counted time.Duration) (cpuClock, error) {
	unlock, err := j.reading.LockContext(ctx, name)
	if err != nil {
		return cpuClock{}, err
	}
	defer unlock()
	processes, err := bsdsys.Host.CPUTime(ctx, name)
	if err != nil {
		return cpuClock{}, err
	}
	now := time.Now()
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.clock == nil {
		j.clock = make(map[string]cpuClock)
	}
	j.clock[name] = j.clock[name].next(now, counted, processes)
	return j.clock[name], nil
}

func (j *jailClocks) forget(name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	delete(j.clock, name)
}
