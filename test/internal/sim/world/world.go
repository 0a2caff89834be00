// SPDX-License-Identifier: BSD-2-Clause

// Package world plays a schedule on a simulated cluster, and judges it by the rules of
// docs/internals/invariants.md. It needs a virtual clock, and leaves its goroutines running: see package sim.
//
// Each machine runs the daemon's own parts, from the API to the traffic table, and the gateway's proxy. The runtime,
// images, networks, packet filter, the sockets of probes and the links between nodes are fakes. The rules look
// at these, and take from the store only what the operator has asked for, the orders to stop, and the
// states of nodes and rollouts.
package world

import (
	"fmt"
	"io"
	"sync"
	"time"

	"satld/test/internal/memnet"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// tick is the time between the requests of each client.
const tick = 200 * time.Millisecond

// Config says where a simulation writes.
type Config struct {
	Dir   string    // for the state directories
	Trace io.Writer // gets the steps, and what happens to processes and pools
	Logs  bool      // adds the logs of the daemons
}

type world struct {
	Config
	begun    time.Time
	net      *memnet.Network
	paths    *memnet.Network // the data paths; packets pass only if the link does too
	machines []*machine
	faults   sync.WaitGroup // that have not ended
	result   chan sim.Result

	mu       sync.Mutex           // guards what follows, and all machines, services and processes
	services []*service           // also removed ones
	versions map[string]*versions // by the names of services
	job      job
	oneOffs  map[string]*oneOff // by operator.EnvOneOff
	failed   bool
	step     int
	tally    promise.Tally
	measured promise.Tally // see schedule.Measure
	routed   promise.Tally // see visitor
	visits   []*visit      // by their IDs
	atRest   bool          // since the last schedule.Settle, steps have only changed routes

	disturbed    time.Time // by the last step, or the end of a fault
	rolesChanged time.Time
	move         *move // nil unless a machine changes its address
	receiver     receiver
}

// Play returns at the first broken rule, or when the cluster has settled after the last step.
func Play(s schedule.Schedule, cfg Config) sim.Result {
	var latency time.Duration
	if s.Seed%4 == 3 { // only some, because each jump of the clock costs CPU time
		latency = 10 * time.Millisecond
	}
	w := &world{Config: cfg, begun: time.Now(), net: memnet.New(s.Seed, latency), paths: memnet.New(0, 0), versions: map[string]*versions{}, result: make(chan sim.Result, 1)}
	w.oneOffs = map[string]*oneOff{}
	w.job = job{w: w, places: map[string]place{}, runs: map[uint64]time.Time{}}
	for i := range s.Managers + s.Workers {
		w.machines = append(w.machines, newMachine(w, schedule.Node(i+1)))
	}
	go func() {
		if err := w.form(s.Managers); err != nil {
			w.abort(err)
			return
		}
		if err := w.subscribe(s); err != nil {
			w.abort(err)
			return
		}
		go w.watch()
		go w.watchStatus()
		for _, step := range s.Steps {
			w.play(step)
		}
		w.settle()
		w.settleMessages()
		w.locked(func() {
			if !w.failed {
				w.result <- sim.Result{Requests: w.tally, Measured: w.measured, Routed: w.routed}
			}
		})
	}()
	return <-w.result
}

func (w *world) watch() {
	for range time.Tick(tick) {
		w.resolveNames()
		w.locked(func() { w.check(); w.sendRequests() })
	}
}

// check applies the rules that no event of a fake triggers.
func (w *world) check() {
	w.readSpecs()
	for _, m := range w.machines {
		m.observe()
	}
	w.observeMove()
	w.checkAlarms()
	w.job.check()
	w.checkOneOffs()
	for _, s := range w.services {
		s.observeReplica()
		for _, p := range s.processes {
			p.observeBackup()
		}
		s.release()
		s.observeClients()
		for _, m := range w.machines {
			if !m.off && !m.outside && !s.removed {
				s.checkPool(m)
				s.keepConnection(m)
			}
		}
	}
}

func (w *world) sendRequests() {
	for _, s := range w.services {
		s.placeClients()
		for _, c := range s.clients {
			c.ask()
		}
		s.sendVisits()
	}
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *world) logf(format string, args ...any) {
	fmt.Fprintf(w.Trace, "%8.3f %s\n", time.Since(w.begun).Seconds(), fmt.Sprintf(format, args...))
}

// broken ends the simulation; the caller holds the lock.
func (w *world) broken(rule sim.Rule, format string, args ...any) {
	if r := (sim.Result{Broken: rule, Detail: fmt.Sprintf(format, args...), Steps: w.step, Requests: w.tally, Measured: w.measured, Routed: w.routed}); !w.failed {
		w.failed = true
		w.logf("BROKEN %v", r)
		w.logTasks()
		w.result <- r
	}
}

func (w *world) abort(err error) { w.locked(func() { w.broken(sim.Runs, "%v", err) }) }

// within reports whether t is less than d ago.
func within(d time.Duration, t time.Time) bool { return time.Since(t) < d }

func count[T any](all []T, selects func(T) bool) (n int) {
	for _, v := range all {
		if selects(v) {
			n++
		}
	}
	return n
}
