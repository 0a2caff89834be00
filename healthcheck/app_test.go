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
	"satld/healthcheck/taskhealth"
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

func (a *app) Attempt(ctx context.Context, o probe.Order) Result {
	o.Started()
	switch o.Method {
	case probe.Gated:
		return a.ask(ctx, o.Timeout, probe.GatePass, a.answer)
	case probe.Control:
		return a.askControl(ctx, o.Timeout)
	}
	return a.ask(ctx, o.Timeout, defaultPass, a.answer)
}

func (a *app) askControl(ctx context.Context, timeout time.Duration) Result {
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

func (n *news) told(a taskhealth.Action) {
	n.b.turn()
	text := fmt.Sprintf("%v %v", time.Since(n.b.t0), a.Status)
	shown, withdrawn, replaced := n.b.health("a"), a.Live.Reason != "", a.Do == taskhealth.Replace
	if withdrawn {
		text += " withdrawn"
	}
	if replaced {
		text += " replaced"
	}
	if shown.Status != a.Status || shown.Withdrawn != withdrawn || shown.ReplaceReason != "" != replaced {
		n.b.t.Errorf("told of %+v, readers see %+v", a, shown)
	}
	n.said, n.last = append(n.said, text), shown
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
	return b.runAs(Watch{Started: time.Now()}, resolved(b.t, hc, labels), a)
}

func (b *bench) runAs(w Watch, s Settings, a *app) *news {
	n := &news{b: b}
	a.t0, a.turn = b.t0, b.turn
	w.ID, w.TaskID, w.Node = "a", "task-a", onVerdict(n.told)
	b.Watch(probedBy(w, s, a))
	return n
}

func statuses(code int) *app { return &app{answer: func(time.Duration) int { return code }} }

func timeoutOf(d time.Duration) *container.HealthConfig { return &container.HealthConfig{Timeout: d} }
