// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/util/loop"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
)

// Both times are longer than the timeout of any probe in a seed.
const (
	slowError = 5 * time.Second // see schedule.FailSlowly
	queueTime = 6 * time.Second // for which a probe waits in a swamped process
)

// newProbe returns a probe that asks a process instead of a socket.
func (m *machine) newProbe(s healthcheck.Settings, t probe.Target) probe.Probe {
	if s.Path == operator.TrialPath {
		return trialProbe{t.ContainerID, m}
	}
	return fakeProbe{t.ContainerID, s.Path, s.Port, m}
}

// fakeProbe has no state, so several attempts may run at once.
type fakeProbe struct {
	id, path string
	port     uint16
	m        *machine
}

// Attempt also works for a frozen daemon, whose timers would take a probe that is held up for a failure.
func (f fakeProbe) Attempt(ctx context.Context, o probe.Order) probe.Result {
	o.Started()
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	status, answered := f.ask(ctx)
	if !answered {
		return probe.Result{Start: start, End: time.Now(), ExitCode: -1, Outcome: "timed_out", Output: "no answer", By: probe.Nothing}
	}
	r := probe.Result{Start: start, End: time.Now(), Outcome: strconv.Itoa(status), By: probe.Application}
	if status != http.StatusOK {
		r.ExitCode, r.Output = 1, "status "+r.Outcome
		r.Phase, r.Answer = probe.PhaseStatus, &probe.Answer{Status: status}
	}
	return r
}

// ask waits for the answer of the process, until ctx ends.
func (f fakeProbe) ask(ctx context.Context) (status int, answered bool) {
	var p *process
	var queues bool
	f.m.w.locked(func() {
		p = f.m.processes[f.id]
		p.checkPort(f.port, operator.ListenPort(p.revision))
		queues = p.swamped()
	})
	if queues && !loop.Sleep(ctx, queueTime) {
		return 0, false
	}
	var takes time.Duration
	f.m.w.locked(func() { status, takes = p.answerProbe(f.path == operator.LivePath) })
	return status, loop.Sleep(ctx, takes)
}

// answerProbe returns the answer to the liveness or the readiness probe, and how long it takes.
func (p *process) answerProbe(live bool) (status int, takes time.Duration) {
	ignoresBusy := live && p.revision.Has(schedule.Readiness)
	switch {
	case within(0, p.hanging):
		return 0, forever
	case within(0, p.failingSlowly):
		return http.StatusInternalServerError, slowError
	case p.answers(), ignoresBusy && p.listening() && !within(0, p.failing):
		p.pass(live)
		return http.StatusOK, time.Millisecond
	}
	return http.StatusServiceUnavailable, time.Millisecond
}

// pass records that the liveness or the readiness probe has passed.
func (p *process) pass(live bool) {
	passedBefore := p.passed()
	p.passedLive, p.passedReady = p.passedLive || live, p.passedReady || !live
	if !passedBefore && p.passed() && p.revision[schedule.App] == schedule.Leaking {
		p.harmAfter(leakTime, schedule.FailSlowly)
	}
}
