// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
)

// hanging makes probes that time out while it is set.
type hanging struct{ atomic.Bool }

func (h *hanging) NewProbe(healthcheck.Settings, probe.Target) probe.Probe { return h }

func (h *hanging) Attempt(_ context.Context, o probe.Order) probe.Result {
	o.Started()
	if h.Load() {
		return probe.Result{Start: time.Now(), End: time.Now(), ExitCode: 1, Outcome: "timed_out", Phase: probe.PhaseResponse}
	}
	return probe.Result{Start: time.Now(), End: time.Now()}
}

// A proxy waits for its upstream only while a probe runs, so the evidence has to be kept for a later status.
func TestEvidenceOfStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, probes := newBench(t, withLeader), new(hanging)
		defer b.close()
		db, cache := netip.MustParseAddrPort("192.0.2.1:5432"), netip.MustParseAddrPort("192.0.2.2:6379")
		var waits atomic.Bool
		b.node.taskExecutor.probes.newProbe = probes.NewProbe
		b.nets.sockets = func() (sockets.Sample, error) {
			conns := []sockets.Conn{{Remote: cache, Idle: time.Hour}, {Remote: cache, Awaiting: true}, {Remote: cache, Inbound: true, Awaiting: true, Idle: time.Hour}}
			if waits.Load() {
				conns = append(conns, sockets.Conn{Remote: db, Awaiting: true, Idle: 2 * time.Second})
			}
			return sockets.Sample{Conns: conns}, nil
		}
		if err := prepared(t, b, webTask(everySecond(1000))).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		awaits := func() *condition.Server { return b.node.Evidence(t.Context(), []string{"task1"})["task1"].Stall.Awaits }
		probes.Store(true)
		waits.Store(true)
		time.Sleep(2 * noteInterval)
		waits.Store(false)
		if time.Sleep(noteInterval); awaits() == nil || *awaits() != (condition.Server{Addr: db}) {
			t.Errorf("soon after the wait: %+v", awaits())
		}
		if time.Sleep(2 * stallKept); awaits() != nil {
			t.Errorf("long after it: %+v", awaits())
		}
	})
}

func TestThrottledShare(t *testing.T) {
	var s stallSample
	for _, step := range []struct {
		periods, throttled uint64
		want               int
	}{{1000, 100, 0}, {1050, 145, 90}, {1052, 145, 90}, {1100, 150, 0}, {20, 20, 100}} {
		if s.addCPU(container.ThrottlingData{Periods: step.periods, ThrottledPeriods: step.throttled}); s.Throttled != step.want {
			t.Errorf("after %+v: %d", step, s.Throttled)
		}
	}
}

func TestFileLimitTakesTwoLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		if err := prepared(t, b, webTask(everySecond(3))).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		s := b.node.taskExecutor.supervisor
		c := s.registry.all()[0]
		for i, step := range []struct {
			limit  uint64
			before bool
			want   uint64
		}{{64, false, 0}, {64, true, 64}, {64, false, 64}, {0, true, 0}} {
			s.noteFileLimit(c, step.limit, step.before)
			if got := b.node.List()[0].Condition.FileLimit; got != step.want {
				t.Errorf("look %d: %d, want %d", i, got, step.want)
			}
		}
	})
}
