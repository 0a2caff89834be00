// SPDX-License-Identifier: BSD-2-Clause

// Package cpuwait reports whether other work on its node keeps a container from the CPUs.
package cpuwait

import "time"

// Sample is what the kernel has counted for a container.
type Sample struct {
	At   time.Time
	Used time.Duration
	// Waited is how long some of its threads were runnable while none ran. Only Linux counts that.
	Waited time.Duration
	// Queued stands in for Waited on FreeBSD: one of its threads is runnable, and the run queues are long.
	Queued bool
}

// Starved reports whether a container has waited much and run little between two samples. limit is its own
// limit in CPUs, or 0.
//
// In 5 s, a wait of 2 s for 20 ms of work is starvation, unless a limit of 0.01 explains it. A wait of 2 s
// for 3 s of work is not: that container is part of the load.
func Starved(before, now Sample, limit float64) bool {
	elapsed, used, waited := now.At.Sub(before.At), now.Used-before.Used, now.Waited-before.Waited
	if before.At.IsZero() || used < 0 { // there is no first sample of this run
		return false
	}
	if before.Queued && now.Queued {
		waited = elapsed - used
	}
	atOwnLimit := limit > 0 && used.Seconds() >= limit*waited.Seconds()/2
	return waited > elapsed/4 && waited > 10*used && !atOwnLimit
}

// Threads is what the kernel has counted for the threads of a process, by their IDs.
type Threads map[int]Sample

// ThreadsStarved is Starved for a process. Its threads wait at the same time, and also for each other, so it needs more.
func ThreadsStarved(before, now Threads) bool {
	var elapsed, used, waited time.Duration
	for id, is := range now {
		if was, existed := before[id]; existed {
			elapsed = is.At.Sub(was.At)
			used += is.Used - was.Used
			waited += is.Waited - was.Waited
		}
	}
	return waited > elapsed && waited > 100*used
}
