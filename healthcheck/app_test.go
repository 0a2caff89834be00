// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/probe"
)

// app is an application in virtual time with a Gated probe. It answers with a
// status, or fails as one of the constants below says.
type app struct {
	t0      time.Time
	turn    func() // see bench
	answer  func(at time.Duration) int
	control func(at time.Duration) int // nil: as answer

	mu       sync.Mutex
	asked    []time.Duration // the begin of each attempt
	timeouts []time.Duration // of each attempt
	controls []time.Duration // the begin of each control probe
}

const (
	refused = -1 // nothing listens
	hangs0  = -2 // accepts and never answers
)

func (a *app) Attempt(ctx context.Context, timeout time.Duration) Result {
	return a.ask(ctx, timeout, defaultPass, a.answer)
}

func (a *app) AttemptGate(ctx context.Context, timeout time.Duration) Result {
	return a.ask(ctx, timeout, probe.GatePass, a.answer)
}

func (a *app) AttemptControl(ctx context.Context, timeout time.Duration) Result {
	answer := a.control
	if answer == nil {
		answer = a.answer
	}
	a.turn()
	a.mu.Lock()
	a.controls = append(a.controls, time.Since(a.t0))
	a.mu.Unlock()
	r := resultOf(ctx, timeout, probe.GatePass, answer(time.Since(a.t0)))
	r.Control = true
	return r
}

func (a *app) ask(ctx context.Context, timeout time.Duration, pass probe.Codes, answer func(time.Duration) int) Result {
	at := time.Since(a.t0)
	a.turn()
	a.mu.Lock()
	a.asked, a.timeouts = append(a.asked, at), append(a.timeouts, timeout)
	a.mu.Unlock()
	return resultOf(ctx, timeout, pass, answer(at))
}

func resultOf(ctx context.Context, timeout time.Duration, pass probe.Codes, code int) Result {
	r := Result{Start: time.Now(), ExitCode: 1, By: probe.Nothing, Outcome: "refused"}
	switch {
	case code == hangs0:
		r.Outcome, r.ExitCode = "timed_out", -1
		sleep(ctx, timeout)
	case code > 0:
		r.Outcome, r.By, r.Output = strconv.Itoa(code), probe.Application, fmt.Sprintf("HTTP %d", code)
		if pass.Contains(code) {
			r.ExitCode = 0
		} else {
			r.Answer = &probe.Answer{Status: code}
		}
	}
	r.End = time.Now()
	return r
}

// news records the reported changes, as "30s healthy", "50s unhealthy
// withdrawn", "5m0s unhealthy withdrawn replaced".
type news struct {
	b    *bench
	said []string
	last Health
}

func (n *news) told(t Transition) {
	n.b.turn()
	text := fmt.Sprintf("%v %v", time.Since(n.b.t0), t.To)
	if t.Health.Withdrawn {
		text += " withdrawn"
	}
	if t.Health.ReplaceReason != "" {
		text += " replaced"
	}
	if shown := n.b.health(t.ID); shown.Status != t.To || shown.Withdrawn != t.Health.Withdrawn || shown.ReplaceReason != t.Health.ReplaceReason {
		n.b.t.Errorf("told of %+v, readers see %+v", t.Health, shown)
	}
	n.said, n.last = append(n.said, text), t.Health
}

func (n *news) heard(want ...string) {
	n.b.t.Helper()
	if !slices.Equal(n.said, want) {
		n.b.t.Errorf("changes:\n got %q\nwant %q", n.said, want)
	}
	n.said = nil
}

// run starts an application and watches it by labels.
func (b *bench) run(hc *container.HealthConfig, labels string, a *app) *news {
	b.t.Helper()
	return b.runAs(Watch{Settings: resolved(b.t, hc, labels), Started: time.Now()}, a)
}

func (b *bench) runAs(w Watch, a *app) *news {
	n := &news{b: b}
	a.t0, a.turn = b.t0, b.turn
	w.ID, w.TaskID, w.Probe, w.Changed = "a", "task-a", a, n.told
	b.Watch(w)
	return n
}

func statuses(code int) *app { return &app{answer: func(time.Duration) int { return code }} }

func timeoutOf(d time.Duration) *container.HealthConfig { return &container.HealthConfig{Timeout: d} }
