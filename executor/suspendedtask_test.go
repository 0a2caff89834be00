// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
)

func TestSuspendedTask(t *testing.T) {
	const running, stoppedText = api.TaskStateRunning, "its container was stopped"
	id := taskContainerID("task1")
	suspendedCopy := func(task *api.Task) *api.Task {
		return taskstate.With(task, func(s *taskstate.State) { s.Stop.Suspended = true })
	}
	// suspended returns the agent of a task that the leader has suspended long ago.
	suspended := func(t *testing.T, b *bench, task *api.Task) *agent {
		t.Helper()
		b.leader.set(true, nil)
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		a = a.restart(t, b, suspendedCopy(task))
		if a.after(t, time.Hour, running, stoppedText); b.record(id).State != Exited || b.traffic.serving(id) {
			t.Fatalf("the container is %v", b.record(id).State)
		}
		return a
	}
	resumes := func(t *testing.T, b *bench, a *agent, task *api.Task) *agent {
		t.Helper()
		a = a.restart(t, b, task)
		if a.after(t, 2*time.Second, running); !b.traffic.serving(id) {
			t.Fatal("the container does not serve")
		}
		return a
	}
	leaderless(t, "only its service starts it", func(t *testing.T, b *bench, task *api.Task) {
		a := suspended(t, b, task).restart(t, b, suspendedCopy(task))
		a.after(t, time.Hour, running, stoppedText)
		if err := b.node.Start(t.Context(), id); !cerrdefs.IsConflict(err) {
			t.Errorf("a client's start returns %v", err)
		}
		a = resumes(t, b, a, task)
		b.rt.end(id, 1)
		a.after(t, time.Second, api.TaskStateFailed, "non-zero exit (1)")
	})
	leaderless(t, "a later stop for a backup lasts", func(t *testing.T, b *bench, task *api.Task) {
		task.ServiceAnnotations.Labels = map[string]string{}
		facts.MarkCompose(task.ServiceAnnotations.Labels)
		a := resumes(t, b, suspended(t, b, task), task)
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		a.restart(t, b, task).after(t, time.Hour, running, stoppedText)
	})
}
