// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"cmp"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

const (
	forever   = 1000 * time.Hour       // outlasts every schedule
	leakTime  = 500 * time.Millisecond // from the first pass of schedule.Leaking to its errors
	shortLife = 30 * time.Second       // of schedule.ShortLived
)

func (w *world) harmTasks(step schedule.Step) {
	harm(w.tasksOf(step), step.Op, cmp.Or(step.For, forever))
	if step.For > 0 {
		w.lasts(step, func() {})
	}
}

// harm gives some processes a fault at the same moment.
func harm(tasks []*process, op schedule.Op, lasts time.Duration) {
	until := time.Now().Add(lasts)
	for _, p := range tasks {
		if p.answers() {
			p.harmed, p.harmedInStrain = time.Now(), p.strained()
		}
		switch op {
		case schedule.Crash:
			p.dropAll(promise.Crash)
			p.end(1, "crashes")
			continue
		case schedule.Fail:
			p.failing = loop.Later(p.failing, until)
		case schedule.FailSlowly:
			p.failingSlowly = loop.Later(p.failingSlowly, until)
		case schedule.Hang:
			p.hanging = loop.Later(p.hanging, until)
		case schedule.Busy:
			p.busy = loop.Later(p.busy, until)
		}
		p.m.w.logf("  %v stops answering", p)
	}
	for _, p := range tasks {
		p.dropAll(promise.Failing)
	}
}

// harmAfter gives the process the fault of its version, unless it stops first.
func (p *process) harmAfter(d time.Duration, op schedule.Op) {
	time.AfterFunc(d, func() {
		p.m.w.locked(func() {
			if p.listening() {
				harm([]*process{p}, op, forever)
				p.observe() // as after a step: a stop may be judged before the next tick
			}
		})
	})
}

// needsRestart reports whether the process has a fault without an end.
func (p *process) needsRestart() bool { return time.Until(p.recovers()) > forever/2 }

// timesOutUntil returns when the last fault ends that makes probes time out.
func (p *process) timesOutUntil() time.Time { return loop.Later(p.hanging, p.failingSlowly) }
