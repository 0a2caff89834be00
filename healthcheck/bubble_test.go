// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// fakeProbe is a Probe whose function gets the number of the attempt, from 1, and
// returns an exit code.
type fakeProbe struct {
	do func(ctx context.Context, n int) int

	mu    sync.Mutex
	begun []time.Time // of each attempt
	alive int
}

func (p *fakeProbe) Attempt(ctx context.Context, o probe.Order) Result {
	o.Started()
	r := Result{Start: time.Now()}
	p.mu.Lock()
	if p.alive++; p.alive > 1 {
		panic("two probes of one container at a time")
	}
	p.begun = append(p.begun, r.Start)
	n := len(p.begun)
	p.mu.Unlock()
	r.ExitCode = p.do(ctx, n)
	r.End = time.Now()
	p.mu.Lock()
	p.alive--
	p.mu.Unlock()
	return r
}

// live returns how many attempts are running.
func (p *fakeProbe) live() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.alive
}

// count returns how many attempts were made.
func (p *fakeProbe) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.begun)
}

func answers(code func(n int) int) *fakeProbe {
	return &fakeProbe{do: func(_ context.Context, n int) int { return code(n) }}
}

func always(code int) *fakeProbe { return answers(func(int) int { return code }) }

// hangs returns a probe that ends only when it is abandoned.
func hangs() *fakeProbe {
	return &fakeProbe{do: func(ctx context.Context, _ int) int { <-ctx.Done(); return -1 }}
}

// runner is a function that implements probe.Runner.
type runner func(kill context.Context, argv []string, out io.Writer, started func()) (int, error)

func (f runner) RunProbe(kill context.Context, _ string, argv []string, out io.Writer, started func()) (int, error) {
	return f(kill, argv, out, started)
}

// process returns a command whose process starts after setup and passes after
// run, or ends 100 ms after it is killed.
func process(setup, run time.Duration) *probe.Exec {
	return &probe.Exec{Runner: runner(func(kill context.Context, _ []string, _ io.Writer, started func()) (int, error) {
		if !sleep(kill, setup) {
			return -1, errors.New("runtime: killed while setting up")
		}
		started()
		if !sleep(kill, run) {
			time.Sleep(100 * time.Millisecond)
			return 137, nil
		}
		return 0, nil
	})}
}

// sleep waits for d and reports whether nothing killed it before.
func sleep(kill context.Context, d time.Duration) bool {
	select {
	case <-kill.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// times returns when the attempts began, in seconds since t0.
func (p *fakeProbe) times(t0 time.Time) (s []float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, at := range p.begun {
		s = append(s, at.Sub(t0).Seconds())
	}
	return s
}

// bench is a monitor in virtual time.
type bench struct {
	*Monitor
	t    *testing.T
	t0   time.Time
	log  strings.Builder
	reg  *prometheus.Registry
	said []string // changes of verdict: "5s a: starting -> healthy"

	turns atomic.Uint64
}

// turn tells the race detector that a callback of the monitor runs after what
// the test did before it let time pass. synctest.Wait tells it only the opposite.
func (b *bench) turn() { b.turns.Add(1) }

// Write takes the monitor's log.
func (b *bench) Write(line []byte) (int, error) {
	b.turn()
	return b.log.Write(line)
}

func inBubble(t *testing.T, test func(t *testing.T, b *bench)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		b := &bench{t: t, t0: time.Now(), reg: prometheus.NewRegistry()}
		b.Monitor = NewMonitor(Options{Logger: slog.New(slog.NewTextHandler(b, nil)), Registerer: b.reg})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- b.Run(ctx) }()
		defer func() {
			stop()
			if err := <-done; err != nil {
				t.Error(err)
			}
		}()
		test(t, b)
	})
}

// watch starts to watch a container that starts now.
func (b *bench) watch(id string, s Settings, p probe.Probe) {
	b.Watch(b.of(id, s, p))
}

func (b *bench) of(id string, s Settings, p probe.Probe) Watch {
	s.Argv = []string{"true"}
	if s.StartInterval == 0 {
		s.StartInterval = min(s.Interval, MaxStartInterval)
	}
	if s.Timeout == 0 {
		s.Timeout = 30 * sec
	}
	from := Starting
	told := onVerdict(func(a taskhealth.Action) {
		b.turn()
		if h, ok := b.Get(id, taskhealth.Live); !ok || h.Status != a.Status {
			b.t.Errorf("told of %v while readers see %v", a.Status, h.Status)
		}
		b.said, from = append(b.said, fmt.Sprintf("%v %s: %v -> %v", time.Since(b.t0), id, from, a.Status)), a.Status
	})
	w := Watch{ID: id, TaskID: "task-" + id, Started: time.Now(), Node: told}
	w.Recorded.Live.Pending = true
	return probedBy(w, s, p)
}

// all returns the health of every watched container, by its ID.
func (b *bench) all() map[string]Health {
	b.mu.RLock()
	defer b.mu.RUnlock()
	all := map[string]Health{}
	for id, c := range b.registry {
		all[id], _ = c.read(taskhealth.Live)
	}
	return all
}

// pass advances virtual time.
func (b *bench) pass(d time.Duration) {
	b.turn()
	time.Sleep(d)
	synctest.Wait()
}

// health returns a container's health, which must be watched.
func (b *bench) health(id string) Health {
	b.t.Helper()
	h, ok := b.Get(id, taskhealth.Live)
	if !ok {
		b.t.Fatalf("%s is not watched", id)
	}
	return h
}

// count returns the value of a counter for a label value.
func (b *bench) count(name, label string) float64 {
	b.t.Helper()
	families, err := b.reg.Gather()
	if err != nil {
		b.t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && m.GetLabel()[0].GetValue() == label {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

func (b *bench) heard(want ...string) {
	b.t.Helper()
	if !slices.Equal(b.said, want) {
		b.t.Errorf("changes:\n got %q\nwant %q", b.said, want)
	}
}
