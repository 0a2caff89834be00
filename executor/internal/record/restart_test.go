// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"slices"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
)

func TestNeededContainers(t *testing.T) {
	r := Record{HostConfig: &container.HostConfig{NetworkMode: "container:vpn", PidMode: "container:app", IpcMode: "host", Links: []string{"/db:database", "cache"}}}
	if got := r.Needs(); !slices.Equal(got, []string{"vpn", "app", "db", "cache"}) {
		t.Errorf("needs %q", got)
	}
}

func withPolicy(name container.RestartPolicyMode, limit int) *container.HostConfig {
	return &container.HostConfig{RestartPolicy: container.RestartPolicy{Name: name, MaximumRetryCount: limit}}
}

// What each policy does at the end of a run, and when the next daemon finds the ended container.
func TestRestartPolicies(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		policy           container.RestartPolicyMode
		limit            int
		run              Record
		again, withStart bool
	}{
		{"", 0, Record{ExitCode: 1}, false, false},
		{"no", 0, Record{ExitCode: 1}, false, false},
		{"always", 0, Record{}, true, true},
		{"always", 0, Record{ManuallyStopped: true}, false, true},
		{"unless-stopped", 0, Record{}, true, true},
		{"unless-stopped", 0, Record{ManuallyStopped: true}, false, false},
		{"on-failure", 0, Record{}, false, false},
		{"on-failure", 0, Record{ExitCode: 3, Restarts: 1000}, true, true},
		{"on-failure", 0, Record{ExitCode: 137, ManuallyStopped: true}, false, false},
		{"on-failure", 0, Record{Phase: PhaseStopping, Reason: "unhealthy"}, true, true},
		{"on-failure", 2, Record{ExitCode: 3, Restarts: 1}, true, true},
		{"on-failure", 2, Record{ExitCode: 3, Restarts: 2}, false, false},
	} {
		r := c.run
		r.HostConfig, r.State, r.Started = withPolicy(c.policy, c.limit), Exited, now
		if got := r.startsWithDaemon(); got != c.withStart {
			t.Errorf("%s:%d %+v: starts with the daemon: %t", c.policy, c.limit, c.run, got)
		}
		if got := r.PlanRestart(time.Second, false, now); got != c.again || got && (r.Restarts != c.run.Restarts+1 || r.RestartAt.Sub(now) != 100*time.Millisecond) {
			t.Errorf("%s:%d %+v: restarts: %t, %d at %v", c.policy, c.limit, c.run, got, r.Restarts, r.RestartAt.Sub(now))
		}
		r = c.run
		r.HostConfig = withPolicy(c.policy, c.limit)
		want := c.policy != "" && c.policy != "no" && !c.run.ManuallyStopped && (c.policy != "on-failure" || r.Failed()) // it may have done its work
		if got := r.PlanRestart(time.Second, true, now); got != want || got && (r.Restarts != c.run.Restarts || !r.RestartAt.Equal(now)) {
			t.Errorf("%s:%d %+v: restarts after a restart of the machine: %t, %+v", c.policy, c.limit, c.run, got, r)
		}
		r.TaskID, r.State, r.Started = "task", Exited, now
		if r.PlanRestart(0, false, now) || r.startsWithDaemon() {
			t.Error("a task was restarted")
		}
	}
	never := Record{State: Exited, HostConfig: withPolicy("always", 0)}
	if never.startsWithDaemon() {
		t.Error("a container that never ran starts with the daemon")
	}
}

// The delay doubles up to a minute. A run of 10 s resets it.
func TestRestartDelay(t *testing.T) {
	r := Record{HostConfig: withPolicy("always", 0)}
	var got []time.Duration
	for _, ran := range []time.Duration{0, 0, 9 * time.Second, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10 * time.Second, 0} {
		r.PlanRestart(ran, false, time.Now())
		got = append(got, r.RestartDelay/time.Millisecond)
	}
	if want := []time.Duration{100, 200, 400, 800, 1600, 3200, 6400, 12800, 25600, 51200, 60000, 60000, 100, 200}; !slices.Equal(got, want) {
		t.Errorf("delays %v ms, want %v", got, want)
	}
}
