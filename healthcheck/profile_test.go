// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/healthcheck/taskhealth"

	"github.com/docker/docker/api/types/container"
)

// TestExampleTimeline follows an application through its start, a short failure and a
// long one.
func TestExampleTimeline(t *testing.T) {
	for _, c := range []struct {
		name  string
		back  time.Duration // the database, after it went down
		after []string
	}{
		{"the database is back after two minutes", 2 * time.Minute, []string{"3m50s unhealthy withdrawn", "5m10s healthy"}},
		{"the database stays down", time.Hour, []string{"3m50s unhealthy withdrawn", "8m0s unhealthy withdrawn replaced"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				down := 3*time.Minute + sec
				a := &app{answer: func(at time.Duration) int {
					switch {
					case at < 25*sec:
						return refused
					case at >= down && at < down+c.back:
						return 503
					}
					return 200
				}}
				n := b.run(nil, "http=/health profile=automatic", a)
				b.pass(29 * sec)
				if h := b.health("a"); h.Status != Starting || h.Failing.Count != 0 || h.Withdrawn || !slices.Equal(h.Evidence.ProbeSequence, []Run{{"refused", 2}}) {
					t.Errorf("while starting: %+v", h)
				}
				b.pass(sec)
				n.heard("30s healthy")
				if !slices.Equal(a.asked, []time.Duration{10 * sec, 20 * sec, 30 * sec}) || a.timeouts[0] != 5*sec {
					t.Errorf("checks at %v, timeouts %v", a.asked, a.timeouts)
				}
				b.pass(8 * time.Minute)
				n.heard(c.after...)
				if c.back == time.Hour && n.last.ReplaceReason != "unhealthy: 30/30 probes failed, last HTTP 503" {
					t.Errorf("reason %q", n.last.ReplaceReason)
				}
			})
		})
	}
}

// TestThresholdsTable checks the thresholds of profile manual in virtual time, with
// checks that fail at once and checks that time out.
func TestThresholdsTable(t *testing.T) {
	for _, row := range []struct {
		timeout, interval time.Duration
		restart           int
	}{{sec, 10 * sec, 30}, {5 * sec, 10 * sec, 30}, {10 * sec, 10 * sec, 30}, {15 * sec, 15 * sec, 20}, {30 * sec, 30 * sec, 10}, {60 * sec, 60 * sec, 5}} {
		for _, fault := range []int{503, hangs0, refused} {
			t.Run(fmt.Sprintf("%v/%d", row.timeout, fault), func(t *testing.T) {
				inBubble(t, func(t *testing.T, b *bench) {
					a := &app{answer: func(at time.Duration) int {
						if at == 10*sec {
							return 200
						}
						return fault
					}}
					n := b.run(timeoutOf(row.timeout), "http=/health profile=manual", a)
					b.pass(8 * time.Minute)
					took := time.Duration(0)
					if fault == hangs0 {
						took = row.timeout
					}
					// Checks begin one interval apart, however long they take.
					for i, at := range a.asked {
						if want := 10*sec + time.Duration(i)*row.interval; at != want {
							t.Fatalf("check %d at %v, want %v", i, at, want)
						}
					}
					withdrawn := 10*sec + 5*row.interval + took
					replaced := 10*sec + time.Duration(row.restart)*row.interval + took
					want := []string{"10s healthy", fmt.Sprintf("%v unhealthy withdrawn", withdrawn), fmt.Sprintf("%v unhealthy withdrawn replaced", replaced)}
					if row.restart == 5 {
						want = []string{"10s healthy", fmt.Sprintf("%v unhealthy withdrawn replaced", withdrawn)}
					}
					n.heard(want...)
					if covered := time.Duration(row.restart) * row.interval; covered != 5*time.Minute {
						t.Errorf("%d checks cover %v", row.restart, covered)
					}
					if n.last.Failing.Count != row.restart || n.last.Failing.Since.Sub(b.t0) != 10*sec+row.interval {
						t.Errorf("streak %d since %v", n.last.Failing.Count, n.last.Failing.Since.Sub(b.t0))
					}
				})
			})
		}
	}
}

// TestOnePassReturnsTraffic checks that a single pass brings traffic back at any time
// before the replacement.
func TestOnePassReturnsTraffic(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		a := &app{answer: func(at time.Duration) int {
			if at == 10*sec || at == 309*sec+sec { // the 30th of 30 checks
				return 204
			}
			return 500
		}}
		n := b.run(nil, "http=/ profile=automatic", a)
		b.pass(365 * sec)
		n.heard("10s healthy", "1m0s unhealthy withdrawn", "5m10s healthy", "6m0s unhealthy withdrawn")
	})
}

// TestStartLimit checks that failures do not count until the limit on the start, and
// that the limit replaces the task.
func TestStartLimit(t *testing.T) {
	for _, c := range []struct {
		name    string
		timeout time.Duration
		labels  string
		ready   time.Duration // 0: never
		fault   int
		want    string
	}{
		{"never, refused", 5 * sec, "profile=automatic", 0, refused, "10m10s unhealthy withdrawn replaced"},
		{"never, hanging", 60 * sec, "profile=manual", 0, hangs0, "10m10s unhealthy withdrawn replaced"},
		{"a check in flight has its time", 45 * sec, "profile=manual", 0, hangs0, "10m40s unhealthy withdrawn replaced"},
		{"first check at 300 s", 5 * sec, "profile=manual first=300", 0, refused, "15m0s unhealthy withdrawn replaced"},
		{"twelve minutes to load a model", 5 * sec, "profile=manual first=300", 12 * time.Minute, refused, "12m0s healthy"},
		{"twelve minutes with the first check at 10 s", 5 * sec, "profile=automatic", 12 * time.Minute, refused, "10m10s unhealthy withdrawn replaced"},
		{"the last check before the limit", 5 * sec, "profile=automatic", 10 * time.Minute, 503, "10m0s healthy"},
		{"an explicit limit", 5 * sec, "profile=automatic start-limit=1m", 0, 404, "1m10s unhealthy withdrawn replaced"},
		{"a limit between two checks", 5 * sec, "profile=automatic start-limit=65s", 0, 404, "1m15s unhealthy withdrawn replaced"},
		{"docker's pace with a limit", 2 * sec, "start-limit=1m", 0, 404, "1m5s unhealthy withdrawn replaced"},
		{"a task that is only withdrawn still has to start", 5 * sec, "profile=automatic action=unroute", 0, 404, "10m10s unhealthy withdrawn replaced"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				a := &app{answer: func(at time.Duration) int {
					if c.ready != 0 && at >= c.ready {
						return 200
					}
					return c.fault
				}}
				n := b.run(timeoutOf(c.timeout), "http=/health "+c.labels, a)
				b.pass(59 * sec)
				if h := b.health("a"); h.Failing.Count != 0 || h.Withdrawn || h.Status != Starting {
					t.Errorf("while starting: %+v", h)
				}
				b.pass(16 * time.Minute)
				if len(n.said) == 0 || n.said[0] != c.want {
					t.Errorf("changes %q, want %q first", n.said, c.want)
				}
			})
		})
	}
}

// TestStartLimitIsKept checks that a check which ends at the limit ends the start, once,
// and that a later pass still makes the task healthy, unlike after a gate.
func TestStartLimitIsKept(t *testing.T) {
	s := resolved(t, nil, "http=/ profile=automatic")
	fail := func(at time.Duration, output string) Result {
		return Result{Start: epoch.Add(at), End: epoch.Add(at + 5*sec), ExitCode: 1, Outcome: "refused", Output: output}
	}
	h := judged(Health{}, s, epoch, fail(10*sec, "first"))
	if h = judged(h, s, epoch, fail(604*sec, "before")); h.ReplaceReason != "" {
		t.Fatalf("replaced before its limit: %q", h.ReplaceReason)
	}
	h = judged(h, s, epoch, fail(605*sec, "at"))
	why := h.ReplaceReason
	if h.Status != Unhealthy || !strings.HasSuffix(why, "within 10m0s of the first one, last at") {
		t.Fatalf("%v, replaced for %q", h.Status, why)
	}
	if h = judged(h, s, epoch, fail(620*sec, "after")); h.ReplaceReason != why {
		t.Errorf("replaced again for %q", h.ReplaceReason)
	}
	if h = judged(h, s, epoch, Result{Start: epoch.Add(630 * sec), End: epoch.Add(630 * sec)}); h.Status != Healthy || h.ReplaceReason != "" || h.Withdrawn {
		t.Errorf("after a pass: %+v", h)
	}
}

// TestNoControlWithoutAGate checks that equal client errors end only a gate early, and
// that a check which took longer than the interval is followed by the next at once.
func TestNoControlWithoutAGate(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		a := statuses(404)
		b.run(nil, "http=/ profile=automatic", a)
		b.pass(300 * sec)
		if !slices.Equal(a.asked, every(10*sec, 10*sec, 30)) || len(a.controls) != 0 {
			t.Errorf("asked at %v, controls at %v", a.asked, a.controls)
		}
	})
	s := resolved(t, timeoutOf(10*sec), "http=/ profile=gate")
	if got := judged(Health{}, s, epoch, Result{Start: epoch, End: epoch.Add(10 * sec), ExitCode: -1}); got.Delay() != 0 {
		t.Errorf("after ten seconds without an answer the next one waits %v", got.Delay())
	}
}

// TestFirstAtOnce checks that satl.health.first=0s probes at once.
func TestFirstAtOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		a := statuses(301)
		n := b.run(nil, "http=/ profile=manual first=0", a)
		b.pass(15 * sec)
		n.heard("1ns healthy")
		if !slices.Equal(a.asked, []time.Duration{AtOnce, 10*sec + AtOnce}) {
			t.Errorf("checks at %v", a.asked)
		}
	})
}

// TestOffSwitchOnTCP checks that a TCP probe in profile off still gates traffic.
func TestOffSwitchOnTCP(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		a := &app{answer: func(at time.Duration) int {
			if at < 15*sec {
				return refused
			}
			return 200
		}}
		n := b.run(nil, "tcp=80 profile=off", a)
		b.pass(time.Minute)
		n.heard("20s healthy")
	})
}

// TestActions checks what follows when a task turns unhealthy.
func TestActions(t *testing.T) {
	for _, c := range []struct {
		labels string
		want   []string
	}{
		{"http=/ unroute-after=2 replace-after=4", []string{"5s healthy", "1m5s unhealthy withdrawn", "2m5s unhealthy withdrawn replaced"}},
		{"http=/ unroute-after=1m replace-after=2m", []string{"5s healthy", "1m5s unhealthy withdrawn", "2m5s unhealthy withdrawn replaced"}},
		{"http=/", []string{"5s healthy", "1m35s unhealthy withdrawn replaced"}},
		{"http=/ action=unroute", []string{"5s healthy", "1m35s unhealthy withdrawn"}},
		{"http=/ action=none", []string{"5s healthy", "1m35s unhealthy"}},
		{"http=/ profile=automatic action=none", []string{"10s healthy", "1m0s unhealthy"}},
	} {
		t.Run(c.labels, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				a := &app{answer: func(at time.Duration) int {
					if at <= 10*sec {
						return 200
					}
					return 500
				}}
				n := b.run(nil, c.labels, a)
				b.pass(4 * time.Minute)
				n.heard(c.want...)
			})
		})
	}
	t.Run("none, and never a pass", func(t *testing.T) {
		inBubble(t, func(t *testing.T, b *bench) {
			n := b.run(nil, "http=/ profile=automatic action=none", statuses(503))
			b.pass(time.Hour)
			n.heard("50s unhealthy")
		})
	})
	for labels, gates := range map[string]bool{"http=/": true, "http=/ action=unroute": true, "http=/ action=none": false} {
		if s := resolved(t, nil, labels); s.GatesRunning() != gates {
			t.Errorf("%s: GatesRunning %v", labels, !gates)
		}
	}
}

// TestAdoptedByThresholds checks that an adopted task which has passed before is judged
// by its streak at once, and that another keeps the rest of its limit on the start.
func TestAdoptedByThresholds(t *testing.T) {
	proved, pending := taskhealth.Verdict{}, taskhealth.Verdict{Pending: true}
	for _, c := range []struct {
		name   string
		labels string
		age    time.Duration
		known  taskhealth.Verdict
		answer func(at time.Duration) int
		want   []string
	}{
		{"proved and dead", "profile=automatic", time.Hour, proved,
			func(time.Duration) int { return refused }, []string{"50s unhealthy withdrawn", "5m0s unhealthy withdrawn replaced"}},
		{"proved and well", "profile=automatic", time.Hour, proved,
			func(time.Duration) int { return 200 }, []string{"10s healthy"}},
		{"out of traffic, and back with one pass", "profile=automatic", time.Hour, taskhealth.Verdict{Reason: "unhealthy"},
			func(at time.Duration) int { return map[bool]int{true: 200, false: 503}[at >= 30*sec] }, []string{"30s healthy"}},
		{"starting", "profile=automatic", 4 * time.Minute, pending,
			func(time.Duration) int { return refused }, []string{"6m10s unhealthy withdrawn replaced"}},
		{"proved and dead inside its StartPeriod, which protects it no more", "start-period", time.Minute, proved,
			func(time.Duration) int { return refused }, []string{"15s unhealthy withdrawn replaced"}},
		{"starting inside its StartPeriod, of which it keeps the rest", "start-period", time.Minute, pending,
			func(time.Duration) int { return refused }, []string{"4m10s unhealthy withdrawn replaced"}},
		{"proved before a first check that its clock now says is to come", "profile=manual first=300", 0, proved,
			func(time.Duration) int { return refused }, []string{"50s unhealthy withdrawn"}},
		{"its limit passed while no daemon looked", "profile=automatic", time.Hour, pending,
			func(time.Duration) int { return 200 }, []string{"10s healthy"}},
		{"the same, and it fails", "profile=automatic", time.Hour, pending,
			func(time.Duration) int { return 503 }, []string{"10s unhealthy withdrawn replaced"}},
		{"not yet to be asked", "profile=manual first=300", time.Minute, pending,
			func(time.Duration) int { return 200 }, []string{"4m0s healthy"}},
		{"in a gate", "profile=gate", time.Minute, pending,
			func(time.Duration) int { return 503 }, []string{"2m0s unhealthy withdrawn replaced"}},
		{"past its gate", "profile=gate", time.Hour, proved,
			func(time.Duration) int { return 302 }, []string{"3s healthy"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, b *bench) {
				hc, labels := (*container.HealthConfig)(nil), c.labels
				if labels == "start-period" {
					hc, labels = &container.HealthConfig{StartPeriod: 5 * time.Minute}, ""
				}
				w := Watch{Adopted: true, Started: time.Now().Add(-c.age), Recorded: taskhealth.Findings{Live: c.known}}
				n := b.runAs(w, resolved(t, hc, "http=/ pass=200-399 "+labels), &app{answer: c.answer})
				if h := b.health("a"); h.Withdrawn != (c.known.Reason != "") || h.Status != Starting {
					t.Errorf("at once: %+v", h)
				}
				b.pass(8 * time.Minute)
				if len(n.said) < len(c.want) || !slices.Equal(n.said[:len(c.want)], c.want) {
					t.Errorf("changes %q, want %q", n.said, c.want)
				}
			})
		})
	}
}

// TestPausedStart checks that a task whose start limit ends while it is paused is probed
// once more.
func TestPausedStart(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		a := &app{answer: func(at time.Duration) int { return map[bool]int{true: 200, false: 503}[at > time.Hour] }}
		n := b.run(nil, "http=/ profile=automatic", a)
		b.pass(time.Minute)
		b.Pause("a")
		b.pass(time.Hour)
		b.Resume("a")
		b.pass(11 * sec)
		n.heard("1h1m10s healthy")
	})
}

// TestLightProbesTakeNoExecSlot checks that commands which are slow to start do not delay other
// kinds of probes.
func TestLightProbesTakeNoExecSlot(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		for i := range 100 {
			b.watch(fmt.Sprintf("exec-%d", i), Settings{Interval: 5 * sec, Retries: 9}, process(time.Hour, 0))
		}
		n := b.run(nil, "http=/ profile=automatic", statuses(200))
		b.pass(10 * sec)
		n.heard("10s healthy")
	})
}

// TestReplacementIsLogged checks that a replacement is logged if the change of verdict does not
// imply it.
func TestReplacementIsLogged(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		b.run(nil, "http=/ profile=automatic", &app{answer: func(at time.Duration) int { return map[bool]int{true: 200, false: 503}[at <= 10*sec] }})
		b.watch("d", Settings{Interval: 5 * sec, Retries: 2}, always(1))
		b.pass(6 * time.Minute)
		if got := strings.Count(b.log.String(), "will be replaced"); got != 1 {
			t.Errorf("%d lines in\n%s", got, b.log.String())
		}
		if !strings.Contains(b.log.String(), `msg="container will be replaced" task_id=task-a container=a reason="unhealthy: 30/30 probes failed, last HTTP 503"`) {
			t.Errorf("log:\n%s", b.log.String())
		}
	})
}
