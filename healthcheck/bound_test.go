// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/internal/judge"
)

// TestBoundsOfProfiles checks the bounds of all profiles but docker, which
// TestSpecification covers.
func TestBoundsOfProfiles(t *testing.T) {
	const never = durations.Forever
	for _, c := range []struct {
		hc                                       *container.HealthConfig
		labels                                   string
		sustained, worst, replace, stopped, born time.Duration
	}{
		{nil, "http=/ profile=automatic", 50 * sec, 65 * sec, 300 * sec, 320 * sec, 615 * sec},
		{timeoutOf(15 * sec), "http=/ profile=manual", 75 * sec, 95 * sec, 300 * sec, 325 * sec, 625 * sec},
		{timeoutOf(60 * sec), "http=/ profile=manual first=300", 300 * sec, 375 * sec, 300 * sec, 370 * sec, 960 * sec},
		{nil, "http=/ profile=gate", 90 * sec, 255 * sec, 90 * sec, 250 * sec, 181 * sec},
		{timeoutOf(10 * sec), "http=/ replace-after=10", 90 * sec, 165 * sec, 300 * sec, 450 * sec, 5*sec + 9*15*sec + 10*sec},
		{timeoutOf(10 * sec), "http=/ action=unroute", 90 * sec, 165 * sec, never, never, never},
		{timeoutOf(10 * sec), "http=/ action=none", 90 * sec, never, never, never, 0},
		{&container.HealthConfig{Interval: 5 * sec, Timeout: 3 * sec, Retries: 2, StartPeriod: 60 * sec, Test: []string{"CMD", "x"}}, "",
			10 * sec, 39 * sec, 10 * sec, 34 * sec, 60*sec + 8*sec + 8*sec + 3*sec},
	} {
		s := resolved(t, c.hc, c.labels)
		got := fmt.Sprint(Sustained(s), WorstCase(s, grace), SustainedReplace(s), WorstReplace(s, grace), WorstStart(s))
		if want := fmt.Sprint(c.sustained, c.worst, c.replace, c.stopped, c.born); got != want {
			t.Errorf("%q:\n got %s\nwant %s", c.labels, got, want)
		}
	}
}

// TestBoundsHold checks the bounds in virtual time with the worst container: one
// that stops answering just after a pass and lets every probe time out.
func TestBoundsHold(t *testing.T) {
	for _, c := range []struct {
		hc     *container.HealthConfig
		labels string
	}{
		{nil, "http=/ profile=automatic"},
		{timeoutOf(30 * sec), "http=/ profile=manual"},
		{&container.HealthConfig{Interval: 5 * sec, Timeout: 3 * sec, Retries: 2}, "http=/"},
		{&container.HealthConfig{Interval: 5 * sec, Timeout: 30 * sec}, "http=/ unroute-after=2 replace-after=7"},
	} {
		t.Run(c.labels, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				s := resolved(t, c.hc, c.labels)
				first := s.firstDelay()
				a := &app{answer: func(at time.Duration) int { return map[bool]int{true: 200, false: hangs0}[at <= first] }}
				n := b.run(c.hc, c.labels, a)
				var withdrawn, replaced time.Duration
				for replaced == 0 && time.Since(b.t0) < time.Hour {
					b.pass(sec / 2)
					if withdrawn == 0 && n.last.Withdrawn {
						withdrawn = time.Since(b.t0) - first
					}
					if n.last.ReplaceReason != "" {
						replaced = time.Since(b.t0) - first
					}
				}
				if worst := WorstCase(s, 0); withdrawn < Sustained(s) || withdrawn > worst {
					t.Errorf("out of traffic %v after its last pass, not from %v to %v", withdrawn, Sustained(s), worst)
				}
				if worst := WorstReplace(s, 0); replaced < SustainedReplace(s) || replaced > worst {
					t.Errorf("replaced %v after its last pass, not from %v to %v", replaced, SustainedReplace(s), worst)
				}
			})
			inBubble(t, func(t *testing.T, b *bench) {
				s := resolved(t, c.hc, c.labels)
				n := b.run(c.hc, c.labels, statuses(hangs0))
				for n.last.ReplaceReason == "" && time.Since(b.t0) < time.Hour {
					b.pass(sec / 2)
				}
				if took := time.Since(b.t0); took > WorstStart(s) {
					t.Errorf("a start that never passes is given up after %v, not %v", took, WorstStart(s))
				}
			})
		})
	}
}

// TestFlap checks that a warning comes before the budget is used up, and not after.
func TestFlap(t *testing.T) {
	ago := func(minutes ...int) (at []time.Time) {
		for _, m := range minutes {
			at = append(at, epoch.Add(-time.Duration(m)*time.Minute))
		}
		return at
	}
	for _, c := range []struct {
		name string
		f    Flap
		want string
	}{
		{"nothing", Flap{Max: 3}, ""},
		{"one of three", Flap{Max: 3, Used: 1, Failures: ago(1)}, ""},
		{"two of three", Flap{Max: 3, Used: 2, Failures: ago(1, 3)}, "2 of 3 restart attempts used, 1 left: at this pace used up in 2m0s"},
		{"three of three", Flap{Max: 3, Used: 3, Window: 5 * time.Minute, Failures: ago(1, 2, 3)}, "3 of 3 restart attempts used in 5m0s: it is not replaced when it fails again"},
		{"exhausted", Flap{Max: 3, Used: 4, Failures: ago(0, 1, 2, 3)}, ""},
		{"one of one", Flap{Max: 1, Used: 1}, "1 of 1 restart attempts used: it is not replaced when it fails again"},
		{"the pace is that of the last few", Flap{Max: 10, Used: 6, Failures: ago(4, 0, 1, 2, 3, 900)}, "6 of 10 restart attempts used, 4 left: at this pace used up in 4m0s"},
		{"no limit", Flap{Failures: ago(1, 2, 3, 11)}, "failed 3 times, lately every 3m20s, and is restarted without a limit"},
		{"more than the history has", Flap{Used: 7, Failures: ago(1, 2, 3, 4)}, "failed 7 times, lately every 1m0s, and is restarted without a limit"},
		{"no limit, and long ago", Flap{Failures: ago(1, 2, 11, 12)}, ""},
		{"two dips", Flap{Dips: ago(1, 2, 11)}, ""},
		{"three dips", Flap{Max: 2, Dips: ago(1, 2, 10)}, "its probe failed and passed again 3 times in 10m0s: a longer failure takes it out of traffic"},
		{"both", Flap{Max: 2, Used: 1, Dips: ago(1, 2, 3)}, "1 of 2 restart attempts used, 1 left; its probe failed and passed again 3 times in 10m0s: a longer failure takes it out of traffic"},
	} {
		if got := c.f.Warning(epoch); got != c.want {
			t.Errorf("%s:\n got %s\nwant %s", c.name, got, c.want)
		}
	}
}

// TestDips checks that a streak that ends with a pass is one dip, and that many dips
// cause one warning.
func TestDips(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		p := answers(func(i int) int { return map[bool]int{true: 1, false: 0}[i%4 == 2 || i%4 == 3] })
		b.watch("a", Settings{Interval: 5 * sec, Retries: 3}, p)
		b.pass(22 * sec)
		if h := b.health("a"); p.count() != 4 || len(h.Run.Dips) != 1 || h.Run.Dips[0].Sub(b.t0) != 10*sec {
			t.Errorf("after %d probes: %v", p.count(), h.Run.Dips)
		}
		b.pass(5 * time.Minute)
		if h := b.health("a"); len(h.Run.Dips) != judge.MaxDips {
			t.Errorf("%d dips are kept", len(h.Run.Dips))
		}
		if got := strings.Count(b.log.String(), "health is flapping"); got != 1 {
			t.Errorf("said %d times:\n%s", got, b.log.String())
		}
		b.pass(6 * time.Minute)
		if got := strings.Count(b.log.String(), "health is flapping"); got != 2 {
			t.Errorf("said %d times:\n%s", got, b.log.String())
		}
	})
	// Failures before the first pass are not a dip.
	h := judged(judged(Health{}, Settings{Retries: 3}, epoch, Result{ExitCode: 1}), Settings{Retries: 3}, epoch, Result{})
	if len(h.Run.Dips) != 0 {
		t.Errorf("%v", h.Run.Dips)
	}
}
