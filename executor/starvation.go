// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/internal/host/cpuwait"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// starvationKept is how long starvation counts. An idle task waits for a CPU only while it is probed.
const starvationKept = time.Minute

// starvation is what the last look has found out about a task, or about the daemon.
type starvation[S cpuwait.Sample | cpuwait.Threads] struct {
	sample S
	seen   time.Time // when it was last starved
}

func (s starvation[S]) recent() bool { return time.Since(s.seen) < starvationKept }

// watchStarvation keeps Record.Starved up to date until the daemon stops. That goes to the leader with the task's
// status, because a starved node answers no request for evidence in time. watchTasks is too slow on such a node.
func (s *supervisor) watchStarvation() {
	var daemon starvation[cpuwait.Threads]
	var tasks map[*Container]starvation[cpuwait.Sample]
	for loop.Sleep(s.bg.ctx, noteInterval) {
		daemon = s.daemonStarvation(daemon)
		before := tasks
		tasks = make(map[*Container]starvation[cpuwait.Sample])
		for _, c := range s.registry.all() {
			rec := c.record()
			if rec.TaskID == "" || !rec.State.Live() {
				continue
			}
			slow := rec.Load.Overloaded() || rec.Overload != condition.NoOverload || s.reports.probeHangs(c)
			if !slow && !rec.Starved {
				continue
			}
			tasks[c] = s.taskStarvation(rec, before[c])
			if starved := daemon.recent() || tasks[c].recent(); starved != rec.Starved {
				s.records.updateAsync(c, func(r *Record) { r.Starved = starved })
			}
		}
	}
}

// daemonStarvation samples the daemon. If it is starved, its probes time out however fast the tasks are.
func (s *supervisor) daemonStarvation(last starvation[cpuwait.Threads]) starvation[cpuwait.Threads] {
	sample, err := s.runtime.OwnCPUWait()
	if err != nil {
		s.log.Debug("cannot read how long satld waits for a CPU", "err", err)
		return last
	}
	if cpuwait.ThreadsStarved(last.sample, sample) {
		last.seen = time.Now()
	}
	last.sample = sample
	return last
}

func (s *supervisor) taskStarvation(rec Record, last starvation[cpuwait.Sample]) starvation[cpuwait.Sample] {
	sample, err := s.runtime.CPUWait(rec.RuntimeID())
	if err != nil {
		s.log.with(rec).Debug("cannot read how long task waits for a CPU", "err", err) // it may have just ended
		return last
	}
	if cpuwait.Starved(last.sample, sample, float64(rec.HostConfig.NanoCPUs)/1e9) {
		last.seen = time.Now()
	}
	last.sample = sample
	return last
}
