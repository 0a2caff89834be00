// SPDX-License-Identifier: BSD-2-Clause

// Package activity reports whether a container works, as a database does that replays its log, or only waits.
//
// Rules: docs/reference/health/defaults.md, "Time to recover".
package activity

import (
	"math"
	"time"
)

// An idle server also has timers, answers its probes and writes a log. These limits lie above that.
const (
	leastUsed   = 0.05     // of one CPU
	leastWaited = 0.25     // of the time
	leastBytes  = 64 << 10 // in a second
)

// Sample is what the kernel has counted for a container. The zero value means that this is unknown.
type Sample struct {
	At time.Time
	// These leave out its probes, which may cost more than the container itself.
	Used  time.Duration // CPU time
	Bytes uint64        // read from disks, or written to them
	// These include its probes, which cannot pass while they are held up.
	Waited  time.Duration // for a CPU, by its threads
	Blocked bool          // a thread is in an uninterruptible wait, which is usually for a disk
}

// UsesCPU reports whether a container has used a CPU since an earlier sample, or was kept from one by its limit or by others.
func (s Sample) UsesCPU(before Sample) bool {
	used, waited := s.rate(before, (s.Used-before.Used).Seconds()), s.rate(before, (s.Waited-before.Waited).Seconds())
	return used >= leastUsed || waited >= leastWaited
}

// UsesDisk reports whether a container has used a disk since an earlier sample, or waits for one.
func (s Sample) UsesDisk(before Sample) bool {
	return s.Blocked || s.rate(before, float64(s.Bytes)-float64(before.Bytes)) >= leastBytes
}

// rate returns the change of a counter in a second. A counter falls when a thread ends, which may hide a rise, so that counts too.
func (s Sample) rate(before Sample, change float64) float64 {
	return math.Abs(change) / s.At.Sub(before.At).Seconds()
}
