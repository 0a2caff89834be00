// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"satld/jail"
	"satld/test/internal/memnet"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// newService returns a service in a world of three machines without daemons.
func newService(spec schedule.Service) *service {
	w := &world{Config: Config{Trace: io.Discard}, begun: time.Now(), disturbed: time.Now(), result: make(chan sim.Result, 1)}
	w.net, w.paths = memnet.New(0, 0), memnet.New(0, 0)
	for n := range schedule.Node(3) {
		w.machines = append(w.machines, newMachine(w, n+1))
	}
	s := w.service("web")
	s.change(spec)
	return s
}

// addProcess adds a process to the first slot, which has just started on a machine.
func (s *service) addProcess(m *machine) *process {
	p := &process{
		m: m, service: s, slot: 1, revision: s.spec.Revision(), started: time.Now(),
		learnedBy: map[*machine]time.Time{}, knownTo: map[*machine]time.Time{},
	}
	s.processes = append(s.processes, p)
	return p
}

func TestOnlyOutsideEventsRenewAnExcuse(t *testing.T) {
	for _, tc := range []struct {
		name   string
		happen func(*process)
		renews bool
	}{
		{"nothing", func(*process) {}, false},
		{"a task enters its pool", func(p *process) { p.returned = time.Now() }, false},
		{"the client's node learns of it", func(p *process) { p.learnedBy[p.m], p.knownTo[p.m] = time.Now(), time.Now() }, false},
		{"it is told to stop", func(p *process) { p.ordered = time.Now() }, false},
		{"it leaves its pool", func(p *process) { p.withdrawn = time.Now() }, false},
		{"it exits on its stop signal", func(p *process) { p.signalled, p.exit = time.Now(), jail.Exit{At: time.Now()} }, false},
		{"it crashes", func(p *process) { p.exit = jail.Exit{Code: 1, At: time.Now()} }, true},
		{"it stops answering", func(p *process) { p.harmed = time.Now() }, true},
		{"a step", func(p *process) { p.m.w.disturb() }, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			for _, e := range []promise.Excuse{promise.NewTask, promise.BrokenPath, promise.CachedName} {
				synctest.Test(t, func(t *testing.T) {
					s := newService(schedule.Default)
					c := &client{s: s, m: s.w.machines[0]}
					var got promise.Excuse
					for within(2*e.Limit(s.spec).Allowed(), s.w.begun) {
						time.Sleep(tick)
						p := s.addProcess(c.m)
						tc.happen(p)
						got = c.limit(e, target{p: p})
					}
					if renewed := got == e; renewed != tc.renews {
						t.Errorf("%q is renewed: %v, want %v", e, renewed, tc.renews)
					}
				})
			}
		})
	}
}
