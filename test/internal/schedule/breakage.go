// SPDX-License-Identifier: BSD-2-Clause

package schedule

import (
	"math/rand/v2"
	"slices"
	"time"
)

// aftermath is how long the requests after a breakage are counted.
const aftermath = 3 * time.Minute

// Breakage returns a schedule in which one service breaks once, and which ends with a Measure. The kinds of
// breakage take turns, so that a few seeds in a row have them all.
func Breakage(seed uint64) Schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 3))} //nolint:gosec // a seed must repeat it
	g.Schedule = Schedule{Managers: 1, Workers: pick(g, 0, 0, 1), Seed: seed}
	kinds := []Op{FailSlowly, Hang, Fail, Busy, Update}
	op, name, replicas := kinds[seed%uint64(len(kinds))], Services[0], pick(g, 1, 2, 2, 3, 3)

	settings := []Setting{{Replicas, replicas}}
	if op == Busy || g.oneIn(3) {
		settings = append(settings, Setting{Readiness, 1})
	}
	if g.oneIn(4) {
		settings = append(settings, Setting{Volume, NamedVolume}, Setting{StopFirst, 1})
	}
	g.add(Step{Op: Create, Service: name, Settings: settings}, Step{Op: Wait, For: time.Minute})

	switch op {
	case Update:
		app := pick(g, Leaking, Leaking, ShortLived, Crashing, Broken)
		g.add(Step{Op: Update, Service: name, Settings: []Setting{{Version, 2}, {App, app}}})
	case Busy:
		g.harmSome(Step{Op: op, Service: name, For: aftermath}, replicas)
	default:
		g.harmSome(Step{Op: op, Service: name, For: g.seconds(0, 0, 0, 20, 70)}, replicas)
	}
	g.add(Step{Op: Measure, For: aftermath})
	return g.Schedule
}

// harmSome adds a fault for one task, for all but one, or for all.
func (g *generator) harmSome(fault Step, replicas int) {
	for i := range pick(g, 1, max(1, replicas-1), replicas, replicas) {
		fault.Task = i + 1
		g.add(fault)
	}
}

// WithPreset returns the schedule with the preset for all services, and with the settings that it would fill in.
func (s Schedule) WithPreset() Schedule {
	filled := []Setting{{Preset, PresetWithTimes}, {Eject, 1}, {OnFailure, RollBackUpdate}}
	s.Steps = slices.Clone(s.Steps)
	for i, step := range s.Steps {
		if step.Op == Create {
			s.Steps[i].Settings = slices.Concat(filled, step.Settings)
		}
	}
	return s
}
