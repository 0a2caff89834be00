// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"pgregory.net/rapid"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/internal/model/guess"
	"satld/internal/model/policy"
)

// behaviour returns the result of a probe that begins at a time after the task's start, and how long it takes.
type behaviour func(at time.Duration) (Result, time.Duration)

// fate has the times at which things first happened to a task, or 0.
type fate struct{ healthy, waived, withdrawn, replaced time.Duration }

// playOut probes a behaviour on the Monitor's schedule, until it is replaced or the time is over.
func playOut(s Settings, w behaviour, until time.Duration) (f fate, h Health) {
	started := time.Unix(1e9, 0)
	for now := started; now.Sub(started) < until && f.replaced == 0; {
		if now = now.Add(stateOf(h, s, started).Delay()); !h.Start.Bound.IsZero() && !h.Start.Bound.After(now) {
			now = h.Start.Bound
			h = stepped(h, s, started, judge.Due{}, now)
		} else {
			r, took := w(now.Sub(started))
			if timeout := stateOf(h, s, started).TimeoutAt(now); took > timeout {
				r, took = Result{ExitCode: -1, Phase: probe.PhaseRun}, timeout
			}
			r.Start, r.End = now, now.Add(took)
			h, now = judged(h, s, started, r), r.End
		}
		note := func(first *time.Duration, happened bool) {
			if happened && *first == 0 {
				*first = now.Sub(started)
			}
		}
		note(&f.healthy, h.EverHealthy)
		note(&f.waived, h.Waived)
		note(&f.withdrawn, h.Withdrawn)
		note(&f.replaced, h.ReplaceReason != "")
	}
	return f, h
}

// lastDockerProbe returns when dockerd begins the probe that makes a container unhealthy, if each one fails after
// the same time. Before version 25 it had no start interval.
func lastDockerProbe(hc container.HealthConfig, failure time.Duration, hasStartInterval bool) (at time.Duration) {
	for left := cmp.Or(hc.Retries, 3); ; at += min(failure, cmp.Or(hc.Timeout, 30*sec)) {
		if hasStartInterval && at < hc.StartPeriod {
			at += cmp.Or(hc.StartInterval, 5*sec)
		} else {
			at += cmp.Or(hc.Interval, 30*sec)
		}
		if at >= hc.StartPeriod {
			left--
		}
		if left == 0 {
			return at
		}
	}
}

// deployedAs returns the policy of a healthcheck after one of the ways to deploy it.
func deployedAs(way string, hc container.HealthConfig, port uint16) (Policy, error) {
	spec := Spec{Healthcheck: &hc, TargetPort: port, Labels: map[string]string{}}
	image := &v1.HealthConfig{Test: hc.Test, Interval: hc.Interval, Timeout: hc.Timeout, StartPeriod: hc.StartPeriod, Retries: hc.Retries}
	withPreset := guess.Set{Times: true, Tightened: true}
	switch way {
	case "compose":
		spec.Guesses.Times = true
	case "compose, image":
		spec.Healthcheck, spec.Labels[LabelInherit] = &container.HealthConfig{StartInterval: hc.StartInterval}, inheritDocker
	case "preset", "compose, preset":
		spec.Guesses = withPreset
	case "preset, image":
		spec.Healthcheck, spec.Labels[LabelInherit] = &container.HealthConfig{StartInterval: hc.StartInterval}, inheritAuto
		spec.Guesses = withPreset
		spec.Guesses.Probe = policy.ProbeProved
	}
	spec.Guesses.Compose = strings.HasPrefix(way, "compose")
	if spec.Guesses.Tightened && spec.Healthcheck.StartPeriod == 0 {
		spec.Labels[labelStartLimit], spec.Guesses.StartLimit = "5m", true
	}
	spec.Guesses.Interval = spec.Guesses.Tightened && port == 0 && spec.Healthcheck.Interval == 0
	if spec.Guesses.Tightened || port != 0 {
		spec.Healthcheck, _ = TightenSpec(spec.Healthcheck, spec.Labels)
	}
	return inherited(spec, image)
}

func TestHealthyAsInDocker(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seconds := func(name string, values ...time.Duration) time.Duration {
			return rapid.SampledFrom(values).Draw(t, name) * sec
		}
		hc := container.HealthConfig{
			Test: []string{"CMD", "check"}, Retries: rapid.IntRange(0, 12).Draw(t, "retries"),
			Interval: seconds("interval", 0, 1, 2, 5, 10, 30, 120), Timeout: seconds("timeout", 0, 1, 3, 5, 10, 60),
			StartPeriod: seconds("period", 0, 1, 10, 61, 600), StartInterval: seconds("start interval", 0, 1, 40),
		}
		failure := printed(1, rapid.SampledFrom([]string{"", curl500, curl503}).Draw(t, "output"))
		failing, passing := seconds("failing", 0, 1, 4, 29, 999), min(seconds("passing", 0, 1, 4, 29, 60), cmp.Or(hc.Timeout, 30*sec))
		ready := lastDockerProbe(hc, failing, rapid.Bool().Draw(t, "Docker 25")) - seconds("spare", 0, 1, 20, 9999)
		task := func(at time.Duration) (Result, time.Duration) {
			if at < ready {
				return failure, failing
			}
			return Result{}, passing
		}
		never := func(time.Duration) (Result, time.Duration) { return failure, failing }
		for _, way := range []string{"compose", "compose, image", "compose, preset", "preset", "preset, image"} {
			for _, port := range []uint16{0, 80} {
				p, err := deployedAs(way, hc, port)
				if err != nil {
					t.Fatal(err)
				}
				f, _ := playOut(p.Settings, task, max(ready, 0)+5*time.Minute)
				if f.healthy == 0 || f.healthy > p.StartTimeout || f.withdrawn != 0 {
					t.Fatalf("%s, port %d: ready after %v, and a rollout waits %v: %+v", way, port, ready, p.StartTimeout, f)
				}
				if f, _ := playOut(p.Settings, never, p.StartTimeout); f.replaced == 0 || f.replaced > p.StartTimeout {
					t.Fatalf("%s, port %d: never ready, and a rollout waits %v: %+v", way, port, p.StartTimeout, f)
				}
			}
		}
	})
}

func TestDockersTimesOnlyReplaceGuesses(t *testing.T) {
	slow := func(time.Duration) (Result, time.Duration) { return Result{}, 4 * sec }
	hangsLater := func(at time.Duration) (Result, time.Duration) {
		if at < time.Minute {
			return Result{}, 0
		}
		return Result{}, time.Hour
	}
	shortPeriod := container.HealthConfig{Interval: 30 * sec, Retries: 3, StartPeriod: 10 * sec}
	slowStart := failsBetween(0, 35*sec, printed(1, ""))
	for name, c := range map[string]struct {
		way  string
		hc   container.HealthConfig
		task behaviour
		want fate
	}{
		"a slow start":        {"preset", shortPeriod, slowStart, fate{healthy: 35 * sec}},
		"a slow start, plain": {"", shortPeriod, slowStart, fate{withdrawn: 20 * sec, replaced: 20 * sec}},
		"a slow probe":        {way: "preset", task: slow, want: fate{healthy: 9 * sec}},
		"a slow probe, plain": {task: slow, want: fate{withdrawn: 16 * sec, replaced: 16 * sec}},
		"the user's timeout":  {"preset", container.HealthConfig{Timeout: 2 * sec}, slow, fate{withdrawn: 305 * sec, replaced: 305 * sec}},
		"a hang":              {way: "preset", task: hangsLater, want: fate{healthy: 5 * sec, withdrawn: 71 * sec, replaced: 71 * sec}},
		"a hang, plain":       {task: hangsLater, want: fate{healthy: 5 * sec, withdrawn: 71 * sec, replaced: 71 * sec}},
	} {
		c.hc.Test = []string{"CMD", "check"}
		p, err := deployedAs(c.way, c.hc, 80)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := playOut(p.Settings, c.task, time.Hour); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// playOut sees no sockets, as with a worker or in the host's network.
func TestFirstPassWithoutAListener(t *testing.T) {
	passes := func(time.Duration) (Result, time.Duration) { return Result{}, 0 }
	for name, c := range map[string]struct {
		way  string
		hc   container.HealthConfig
		want time.Duration
	}{
		"Docker's interval":        {"compose", container.HealthConfig{}, 30 * sec},
		"its own interval":         {"compose", container.HealthConfig{Interval: 20 * sec}, 20 * sec},
		"with all rules":           {"compose, preset", container.HealthConfig{Interval: 20 * sec}, 20 * sec},
		"the same as satld's":      {"compose, preset", container.HealthConfig{Interval: 5 * sec}, 5 * sec},
		"satld's interval":         {"compose, preset", container.HealthConfig{}, 30 * sec},
		"the image's interval":     {"compose, image", container.HealthConfig{Interval: 20 * sec}, 20 * sec},
		"a short interval":         {"compose", container.HealthConfig{Interval: 2 * sec}, 2 * sec},
		"a long interval":          {"compose", container.HealthConfig{Interval: time.Hour}, time.Minute},
		"a start period":           {"compose", container.HealthConfig{Interval: 20 * sec, StartPeriod: time.Minute}, 5 * sec},
		"its own start interval":   {"compose", container.HealthConfig{Interval: 20 * sec, StartInterval: sec}, sec},
		"a plain service":          {"", container.HealthConfig{Interval: 20 * sec}, 5 * sec},
		"a service with all rules": {"preset", container.HealthConfig{Interval: 20 * sec}, 5 * sec},
	} {
		c.hc.Test = []string{"CMD", "check"}
		p, err := deployedAs(c.way, c.hc, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := playOut(p.Settings, passes, 2*time.Minute); got != (fate{healthy: c.want}) {
			t.Errorf("%s: %+v, want healthy after %v", name, got, c.want)
		}
	}
}

func TestLabelsLimitTheWaitForDocker(t *testing.T) {
	for labels, want := range map[string]time.Duration{"start-limit=10s": 10 * sec, "start-limit=1h": 30 * sec, "first=1s": 0, "tcp=80": 0, "file=/run/health": 0} {
		spec := Spec{Labels: labelsOf(labels), Guesses: guess.Set{Times: true, Compose: true}}
		if !strings.HasPrefix(labels, "tcp") && !strings.HasPrefix(labels, "file") {
			spec.Healthcheck = &container.HealthConfig{Test: []string{"CMD", "check"}}
		}
		if p, err := Resolve(spec); err != nil || p.Settings.docker.First != want {
			t.Errorf("%s: %v, %v; want %v", labels, p.Settings.docker.First, err, want)
		}
	}
}

// A database replays its log for 100 s, far longer than its retries. Docker Compose would not stop it.
func TestLongReplayInAProject(t *testing.T) {
	p, err := deployedAs("compose, preset", container.HealthConfig{Test: []string{"CMD", "check"}, Interval: 10 * sec, Retries: 5}, 0)
	if err != nil {
		t.Fatal(err)
	}
	if got, _ := playOut(p.Settings, failsBetween(0, 100*sec, printed(1, "rejecting connections")), time.Hour); got != (fate{healthy: 100 * sec}) {
		t.Errorf("%+v", got)
	}
}
