// SPDX-License-Identifier: BSD-2-Clause

package history

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"

	"satld/api/satl"
	"satld/executor"
	"satld/healthcheck"
)

func result(code int, took time.Duration) healthcheck.Result {
	return healthcheck.Result{Start: time.Now().Add(-took), End: time.Now(), ExitCode: code}
}

func TestSumOfNodesWhoseClocksDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a, b Recorder
		b.Probed("web", result(0, 10*time.Millisecond))
		b.Probed("db", result(1, time.Second))
		time.Sleep(3 * time.Hour)
		a.Probed("web", result(0, time.Second))
		time.Sleep(Step)
		a.Probed("web", result(1, 20*time.Millisecond))
		a.Probed("web", result(-1, 60*time.Millisecond))
		late := b.Part("web")
		if points := Sum([]Part{late}, time.Now()); points[0].Passed+points[Steps-1].Passed != 0 {
			t.Errorf("shows what is hours old: %v", points)
		}
		late.Now = late.Now.Add(-3*time.Hour - Step)

		points := Sum([]Part{a.Part("web"), late}, time.Now())
		want := satl.Point{At: time.Now(), Passed: 1, Failed: 2, Latency: 30 * time.Millisecond, MaxLatency: 60 * time.Millisecond}
		if len(points) != Steps || points[Steps-1] != want || points[Steps-2].Passed != 1 || time.Since(points[0].At) != Span-Step {
			t.Errorf("got %+v", points)
		}
		if got := a.Totals("web"); got != (Totals{Passed: 1, Failed: 1, Errors: 1, Took: 1080 * time.Millisecond, Within: [...]uint64{0, 1, 2, 2, 3, 3}}) {
			t.Errorf("totals: %+v", got)
		}
	})
}

func TestSamplesAreBounded(t *testing.T) {
	var s service
	for step := range int64(1000) {
		s.sample(step).Passed++
	}
	if size := uintptr(cap(s.samples)) * unsafe.Sizeof(Sample{}); len(s.samples) != Steps || size > 3<<10 {
		t.Errorf("%d samples in %d bytes", len(s.samples), size)
	}
	if s.sample(990).Passed != 1 || len(s.samples) != Steps-9 {
		t.Errorf("after the clock was set back: %v", s.samples)
	}
}

// node has containers that depend on the time.
type node struct {
	list  func() []executor.Snapshot
	stats func(id string) (cpu time.Duration, err error)
}

func (n node) List() []executor.Snapshot { return n.list() }

func (n node) Stats(_ context.Context, id string) (s container.StatsResponse, err error) {
	cpu, err := n.stats(id)
	s.CPUStats.CPUUsage.TotalUsage = uint64(max(cpu, 0))
	s.MemoryStats = container.MemoryStats{Usage: 150, Stats: map[string]uint64{"inactive_file": 50}}
	return s, err
}

// run runs a recorder for a while.
func run(t *testing.T, r *Recorder, n node, d time.Duration) (log string) {
	var out strings.Builder
	ctx, cancel := context.WithTimeout(t.Context(), d+time.Second)
	defer cancel()
	if err := r.Run(ctx, n, slog.New(slog.NewTextHandler(&out, nil))); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestUsage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		begun := time.Now().Add(-time.Hour)
		log := run(t, &r, node{
			list: func() []executor.Snapshot {
				return []executor.Snapshot{
					{ID: "steady", ServiceID: "web", State: executor.Running, Started: begun},
					{ID: "new at " + time.Now().String(), ServiceID: "web", State: executor.Running, Started: time.Now().Add(-time.Second)},
					{ID: "ending", ServiceID: "web", State: executor.Running},
					{ID: "ended", ServiceID: "web", State: executor.Exited},
					{ID: "of run", State: executor.Running},
				}
			},
			stats: func(id string) (time.Duration, error) {
				switch id {
				case "steady":
					return time.Since(begun) / 2, nil
				case "ending":
					return 0, errdefs.ErrConflict
				}
				return 3 * time.Second, nil // three cores for its one second
			},
		}, 3*Step)
		points := Sum([]Part{r.Part("web")}, time.Now())
		for _, p := range points[Steps-3:] {
			if p.Usage == nil || math.Abs(p.Usage.CPU-0.55) > 1e-3 || p.Usage.Memory != 200 {
				t.Errorf("at %v: %+v", p.At, p.Usage)
			}
		}
		if points[Steps-4].Usage != nil || len(r.services) != 1 || log != "" {
			t.Errorf("before the first step: %v; services: %v; log: %s", points[Steps-4].Usage, r.services, log)
		}

		run(t, &r, node{list: func() []executor.Snapshot { return nil }}, Span)
		if len(r.services) != 0 {
			t.Errorf("an hour after the last task: %v", r.services)
		}
	})
}

func TestUsageThatCannotBeRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		r.Probed("web", result(0, 0))
		log := run(t, &r, node{
			list: func() []executor.Snapshot {
				return []executor.Snapshot{{ID: "a", ServiceID: "web", State: executor.Running}}
			},
			stats: func(string) (time.Duration, error) { return 0, errors.New("no racct") },
		}, 2*Span)
		if strings.Count(log, "no racct") != 1 || len(r.Part("web").Samples) != 0 || r.Totals("web").Passed != 1 {
			t.Errorf("part: %v; totals: %v; log: %s", r.Part("web"), r.Totals("web"), log)
		}
	})
}
