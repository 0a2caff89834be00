// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
)

func TestCompleted(t *testing.T) {
	two := uint64(2)
	task := func(slot int, state swarm.TaskState) swarm.Task {
		return swarm.Task{Slot: slot, Status: swarm.TaskStatus{State: state}}
	}
	for name, tc := range map[string]struct {
		tasks []swarm.Task
		want  bool
	}{
		"none yet":                {nil, false},
		"both":                    {[]swarm.Task{task(1, "complete"), task(2, "complete")}, true},
		"one":                     {[]swarm.Task{task(1, "complete")}, false},
		"one has only just ended": {[]swarm.Task{task(1, "complete"), {Slot: 2, DesiredState: "running", Status: swarm.TaskStatus{State: "complete"}}}, false},
		"one runs":                {[]swarm.Task{task(1, "complete"), task(2, "running")}, false},
		"one failed":              {[]swarm.Task{task(1, "complete"), task(2, "failed")}, false},
		"failed, then well":       {[]swarm.Task{task(1, "complete"), task(2, "failed"), task(2, "complete")}, true},
		"failed, then pending":    {[]swarm.Task{task(1, "complete"), task(2, "failed"), task(2, "pending")}, false},
	} {
		if got := Completed(DecodeTasks(tc.tasks...), two); got != tc.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// A service with an exhausted slot never converges. That is reported once the other
// slots run and none is being filled.
func TestExhausted(t *testing.T) {
	two := uint64(2)
	at := time.Unix(1000, 0)
	task := func(slot int, state swarm.TaskState, err string) swarm.Task {
		at = at.Add(time.Second)
		desired := swarm.TaskStateRunning
		if err != "" {
			desired = swarm.TaskStateShutdown
		}
		return swarm.Task{Meta: swarm.Meta{CreatedAt: at}, Slot: slot, DesiredState: desired, Status: swarm.TaskStatus{State: state, Err: err}}
	}
	const ended, mark = "task: non-zero exit (3)", "task: non-zero exit (3) (restart budget exhausted: 1 attempt in 1m)"
	gone := task(2, "failed", mark)
	for name, tc := range map[string]struct {
		tasks []swarm.Task
		slot  uint64
		why   string
	}{
		"none yet":                    {nil, 0, ""},
		"both run":                    {[]swarm.Task{task(1, "running", ""), task(2, "running", "")}, 0, ""},
		"one given up":                {[]swarm.Task{task(1, "running", ""), task(2, "failed", ended), task(2, "failed", mark)}, 2, mark},
		"both given up":               {[]swarm.Task{task(2, "failed", mark), task(1, "rejected", mark)}, 1, mark},
		"one is to come":              {[]swarm.Task{task(2, "failed", mark)}, 0, ""},
		"one starts":                  {[]swarm.Task{task(1, "starting", ""), task(2, "failed", mark)}, 0, ""},
		"one is retried":              {[]swarm.Task{task(1, "running", ""), task(2, "failed", ended), task(2, "ready", "")}, 0, ""},
		"never restarted, one failed": {[]swarm.Task{task(1, "running", ""), task(2, "failed", ended)}, 2, ended},
		"never restarted, one is over and one failed": {[]swarm.Task{task(1, "complete", ""), task(2, "failed", ended)}, 2, ended},
		"never restarted, one starts":                 {[]swarm.Task{task(1, "starting", ""), task(2, "failed", ended)}, 0, ""},
		"filled again":                                {[]swarm.Task{task(1, "running", ""), task(2, "running", ""), gone}, 0, ""},
	} {
		if slot, why := Exhausted(DecodeTasks(tc.tasks...), two, strings.HasPrefix(name, "never restarted")); slot != tc.slot || why != tc.why {
			t.Errorf("%s: slot %d, %q", name, slot, why)
		}
	}
}
