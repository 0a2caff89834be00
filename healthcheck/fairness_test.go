// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"pgregory.net/rapid"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// workload returns a probe that passes until hang is set, and then runs into its timeout.
// A command takes setup to start.
func workload(kind Kind, setup, timeout time.Duration, hang *atomic.Bool) probe.Probe {
	answer := func(ctx context.Context) int {
		if !hang.Load() {
			return 0
		}
		sleep(ctx, timeout)
		return -1
	}
	if kind != Exec {
		return &fakeProbe{do: func(ctx context.Context, _ int) int { return answer(ctx) }}
	}
	return &probe.Exec{Runner: runner(func(kill context.Context, _ []string, _ io.Writer, started func()) (int, error) {
		sleep(kill, setup)
		started()
		return answer(kill), nil
	})}
}

// TestBoundBesideHangingProbes checks that hundreds of hanging probes delay neither the first
// pass of another task nor its verdict beyond the bound. That is WorstCase without the times
// for the stop and the packet filter.
func TestBoundBesideHangingProbes(t *testing.T) {
	kinds := rapid.SampledFrom([]Kind{Exec, Exec, HTTP, TCP, File})
	between := func(low, high int, unit time.Duration) *rapid.Generator[time.Duration] {
		return rapid.Map(rapid.IntRange(low, high), func(n int) time.Duration { return time.Duration(n) * unit })
	}
	settings := rapid.Custom(func(r *rapid.T) Settings {
		return Settings{
			Kind: kinds.Draw(r, "kind"), Retries: rapid.IntRange(1, 3).Draw(r, "retries"),
			Interval: between(1, 5, sec).Draw(r, "interval"), Timeout: between(1, 3, sec).Draw(r, "timeout"),
		}
	})
	rapid.Check(t, func(r *rapid.T) {
		own, theirs := settings.Draw(r, "own"), settings.Draw(r, "theirs")
		theirs.Timeout = between(1, 30, sec).Draw(r, "their timeout")
		count := rapid.SampledFrom([]int{200, DefaultLightSlots + 1}).Draw(r, "hanging")
		services := rapid.IntRange(1, count).Draw(r, "services") // the task belongs to the first
		setup := between(0, 15, time.Millisecond).Draw(r, "setup")
		head, good := between(0, 8000, time.Millisecond).Draw(r, "head start"), between(0, 5000, time.Millisecond).Draw(r, "good")
		service := rapid.SampledFrom([]string{"s0", "other"}).Draw(r, "service")
		var first, verdict taskhealth.Status
		inBubble(t, func(_ *testing.T, b *bench) {
			var always, broken atomic.Bool
			always.Store(true)
			for i := range count {
				w := b.of(fmt.Sprint("c", i), theirs, workload(theirs.Kind, setup, theirs.Timeout, &always))
				w.Service = fmt.Sprint("s", i%services)
				b.Watch(w)
			}
			b.pass(head)
			w := b.of("task", own, workload(own.Kind, setup, own.Timeout, &broken))
			w.Service = service
			b.Watch(w)
			b.pass(own.Interval + LateAfter)
			first = b.health("task").Status
			b.pass(good)
			broken.Store(true)
			b.pass(WorstCase(own, 0) - PoolRepair)
			verdict = b.health("task").Status
		})
		if first != Healthy || verdict != Unhealthy {
			r.Fatalf("the task is %v after its first probe was due, and %v at its bound", first, verdict)
		}
	})
}

// TestServiceThatCannotStartProbes checks that a service whose commands hang before they run,
// as on a dead NFS mount, delays only its own probes, and that these are shown as late.
func TestServiceThatCannotStartProbes(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		s := Settings{Interval: sec, Timeout: sec, Retries: 2}
		for i := range 200 {
			w := b.of(fmt.Sprint("c", i), s, process(time.Hour, 0))
			w.Service = "stuck"
			b.Watch(w)
		}
		b.watch("other", s, process(0, 0))
		b.pass(10 * sec)
		if h := b.health("other"); h.Late(time.Now()) != 0 || h.Log[MaxLog-1].End.Sub(b.t0) != 10*sec {
			t.Errorf("the other task's probes are late: %+v", h)
		}
		for id, h := range b.all() {
			if late := h.Late(time.Now()); id != "other" && late != 9*sec {
				t.Errorf("%s is late by %v", id, late)
			}
		}
		const lateHelp = "Probes on this node that have been due for a second or more, and do not run yet."
		late := func(n int) {
			t.Helper()
			want := fmt.Sprintf("# HELP satl_health_probes_late %s\n# TYPE satl_health_probes_late gauge\nsatl_health_probes_late %d\n", lateHelp, n)
			if err := testutil.GatherAndCompare(b.reg, strings.NewReader(want), "satl_health_probes_late"); err != nil {
				t.Error(err)
			}
		}
		late(200)
		for i := range 200 {
			b.Pause(fmt.Sprint("c", i))
		}
		late(0)
	})
}

// TestSlotIsTakenBack checks that many services whose commands hang before they run hold each
// slot for a limited time.
func TestSlotIsTakenBack(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		s := Settings{Interval: sec, Retries: 1}
		for i := range DefaultSlots {
			b.watch(fmt.Sprint("c", i), s, process(time.Hour, 0))
		}
		b.pass(sec / 2)
		b.watch("other", s, process(0, 0))
		b.pass(SlotLimit + sec)
		b.heard(fmt.Sprint(sec+SlotLimit, " other: starting -> healthy"))
		families, err := b.reg.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var delay float64
		for _, f := range families {
			if f.GetName() == "satl_health_probe_delay_seconds" {
				delay = f.GetMetric()[0].GetHistogram().GetSampleSum()
			}
		}
		if want := (SlotLimit - sec/2).Seconds(); delay != want {
			t.Errorf("the delays add up to %v s, want %v", delay, want)
		}
	})
}
