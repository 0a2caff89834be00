// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/probe"
	"satld/internal/model/guess"
)

const (
	curl500 = "curl: (22) The requested URL returned error: 500"
	curl503 = "curl: (22) The requested URL returned error: 503"
)

var dataGuesses = guess.Set{Times: true, Tightened: true, StartLimit: true, ReplaceAfter: true}

func printed(code int, output string) Result {
	return Result{ExitCode: code, Phase: probe.PhaseExit, Output: output}
}

func withStatus(status int) Result {
	return Result{ExitCode: 1, Phase: probe.PhaseStatus, Outcome: strconv.Itoa(status), Answer: &probe.Answer{Status: status}}
}

func failsBetween(from, to time.Duration, failure Result) behaviour {
	return func(at time.Duration) (Result, time.Duration) {
		if at >= from && at < to {
			return failure, 0
		}
		return Result{}, 0
	}
}

// withData returns the settings that the preset gives a single replica with data. Without a command, the probe is HTTP.
func withData(t *testing.T, command string, guesses guess.Set) Settings {
	t.Helper()
	spec := Spec{Labels: labelsOf("start-limit=15m replace-after=5m"), TargetPort: 80, Guesses: guesses}
	if command == "" {
		spec.Labels[labelHTTP] = "/"
	} else {
		spec.Healthcheck = &container.HealthConfig{Test: []string{"CMD-SHELL", command}}
	}
	spec.Healthcheck, _ = TightenSpec(spec.Healthcheck, spec.Labels)
	p, err := Resolve(spec)
	if err != nil {
		t.Fatal(err)
	}
	return p.Settings
}

// otherNames gives each program and user the name of another kind.
var otherNames = strings.NewReplacer(
	"curl", "mysqladmin", "wget", "pg_isready", "pg_isready", "curl", "redis-cli", "wget", "Redis", "MariaDB", "mysqladmin", "fetch", "-U nc", "-U app", "ture", "nc",
)

func TestMinutesAreForRecovery(t *testing.T) {
	const dockers, limit = 90 * sec, 905 * sec // from the start
	const soon, minutes = 65 * sec, 355 * sec  // if it fails after a minute
	for _, c := range []struct {
		command        string
		failure        Result
		atStart, later time.Duration
	}{
		{"", withStatus(500), dockers, soon},
		{"", withStatus(404), dockers, soon},
		{"", withStatus(502), limit, soon},
		{"", withStatus(503), limit, minutes},
		{"", Result{ExitCode: 1, Outcome: "refused"}, limit, soon},
		{"", Result{ExitCode: -1, Outcome: "timed_out"}, limit, soon},
		{"curl -f localhost", printed(22, curl500), dockers, soon},
		{"curl -f localhost", printed(22, curl503), limit, minutes},
		{"wget -q localhost", printed(1, "wget: server returned error: HTTP/1.1 502 Bad Gateway"), limit, soon},
		{"wget localhost", printed(8, "ERROR 500: Internal Server Error."), dockers, soon},
		{"curl -sf localhost || exit 1", printed(1, ""), limit, minutes},
		{"curl -f localhost", Result{ExitCode: -1, Phase: probe.PhaseRun}, limit, minutes},
		{"ture", printed(127, "sh: ture: not found"), dockers, minutes},
		{"ture", Result{ExitCode: -1, Phase: probe.PhaseStart, Output: "executable file not found in $PATH"}, dockers, minutes},
		{"ture || exit 1", printed(1, "/bin/sh: 1: ture: not found"), dockers, minutes},
		{"curl localhost || wget localhost", printed(1, "sh: curl: not found"), limit, minutes},
		{"ask db", printed(1, "db: not found"), limit, minutes},
		{"/check", printed(126, "sh: /check: Permission denied"), dockers, minutes},
		{"/check", printed(126, "bash: fork: retry: Resource temporarily unavailable"), limit, minutes},
		{"/check", Result{ExitCode: -1, Phase: probe.PhaseStart, Output: "fork/exec: cannot allocate memory"}, limit, minutes},
		{"pg_isready -U nc", printed(1, "rejecting connections"), limit, minutes},
		{"pg_isready", printed(1, "/run/postgresql:5432 - rejecting connections"), limit, minutes},
		{"pg_isready", Result{ExitCode: -1, Phase: probe.PhaseRun}, limit, minutes},
		{"redis-cli -e ping", printed(1, "LOADING Redis is loading the dataset in memory"), limit, minutes},
		{"redis-cli ping | grep PONG", printed(1, ""), limit, minutes},
		{"mysqladmin ping", printed(1, `mysqladmin: connect to server failed (111 "Connection refused")`), limit, minutes},
	} {
		for guesses, want := range map[guess.Set][2]time.Duration{
			dataGuesses:                    {c.atStart, c.later},
			{Times: true, Tightened: true}: {limit, minutes}, // the user has set the same values
		} {
			for _, names := range []*strings.Replacer{strings.NewReplacer(), otherNames} {
				s, failure := withData(t, names.Replace(c.command), guesses), c.failure
				failure.Output = names.Replace(failure.Output)
				atStart, _ := playOut(s, failsBetween(0, durations.Forever, failure), time.Hour)
				later, _ := playOut(s, failsBetween(time.Minute, durations.Forever, failure), time.Hour)
				if got := [2]time.Duration{atStart.replaced, later.replaced}; got != want {
					t.Errorf("%q, %q, %+v: replaced after %v, want %v", s.Argv, failure.Outcome+failure.Output, guesses, got, want)
				}
			}
		}
	}
}

func TestMissingProgramGetsItsOwnRetries(t *testing.T) {
	hc := &container.HealthConfig{Test: []string{"CMD", "ture"}, Interval: 2 * sec, Timeout: sec, Retries: 4}
	p, err := Resolve(Spec{Healthcheck: hc, Labels: labelsOf("start-limit=15m replace-after=5m"), Guesses: dataGuesses})
	if err != nil {
		t.Fatal(err)
	}
	missing := printed(127, "ture: not found")
	if got, _ := playOut(p.Settings, failsBetween(0, time.Hour, missing), time.Hour); got.replaced != 8*sec {
		t.Errorf("a typo: %+v", got)
	}
	if got, _ := playOut(p.Settings, failsBetween(0, 7*sec, missing), time.Hour); got != (fate{healthy: 8 * sec}) {
		t.Errorf("installed by the entrypoint: %+v", got)
	}
	recovers := func(at time.Duration) (Result, time.Duration) {
		if at < 7*sec {
			return missing, 0
		}
		return failsBetween(0, 10*time.Minute, printed(1, "rejecting connections"))(at)
	}
	if got, _ := playOut(p.Settings, recovers, time.Hour); got != (fate{healthy: 10 * time.Minute}) {
		t.Errorf("installed before a long recovery: %+v", got)
	}
}

func TestOneErrorEndsNoRecovery(t *testing.T) {
	for _, from := range []time.Duration{0, time.Minute} {
		task := func(at time.Duration) (Result, time.Duration) {
			if at == 3*time.Minute {
				return withStatus(500), 0
			}
			return failsBetween(from, 4*time.Minute, withStatus(503))(at)
		}
		if f, h := playOut(withData(t, "", dataGuesses), task, time.Hour); h.Status != Healthy {
			t.Errorf("recovering from %v: %+v", from, f)
		}
	}
}

// failsWith is a probe that always has the same result.
type failsWith Result

func (r failsWith) Attempt(_ context.Context, o probe.Order) Result {
	o.Started()
	r.Start, r.End = time.Now(), time.Now()
	return Result(r)
}

// The record of an earlier release has no guesses. They arrive with the task, after its adoption.
func TestGuessesArriveLater(t *testing.T) {
	inBubble(t, func(t *testing.T, b *bench) {
		corrected := withData(t, "curl localhost", dataGuesses)
		w := Watch{ID: "a", Adopted: true, Current: func() Settings { return corrected }}
		b.Watch(probedBy(w, withData(t, "curl localhost", guess.Set{}), failsWith(printed(22, curl500))))
		if b.pass(10 * sec); b.health("a").ReplaceReason == "" {
			t.Error("a dead site keeps the minutes for data")
		}
	})
}
