// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/internal/condition"
	"satld/internal/cpuwait"
)

// starvationKept is how long a task counts as starved. An idle one waits for a CPU only while it is probed.
const starvationKept = time.Minute

// starvation is what the last look has found out about a task whose probes are slow.
type starvation struct {
	sample cpuwait.Sample
	seen   time.Time // when it was last starved
}

// noteStarvation brings Record.Starved up to date. That goes to the leader with the task's status, because
// a starved node answers no request for evidence in time.
func (s *supervisor) noteStarvation(c *Container, last starvation) starvation {
	rec := c.record()
	slow := rec.Load.Overloaded() || rec.Overload != condition.NoOverload || s.reports.probeHangs(c)
	if rec.Phase.Stops() || !slow && !rec.Starved {
		return starvation{}
	}
	sample, err := s.reports.cpu.CPUWait(rec.RuntimeID())
	if err != nil {
		s.log.with(rec).Debug("cannot read how long task waits for a CPU", "err", err) // it may have just ended
		sample = cpuwait.Sample{}
	} else if cpuwait.Starved(last.sample, sample, float64(rec.HostConfig.NanoCPUs)/1e9) {
		last.seen = sample.At
	}
	if starved := time.Since(last.seen) < starvationKept; starved != rec.Starved {
		s.records.updateAsync(c, func(r *Record) { r.Starved = starved })
	}
	return starvation{sample, last.seen}
}
