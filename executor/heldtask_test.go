// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"testing"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/replica"
)

func TestClientStopsReplica(t *testing.T) {
	const running, stoppedText = api.TaskStateRunning, "its container was stopped"
	id := taskContainerID("task1")
	// stopped returns the agent of a replica whose container a client has stopped long ago.
	stopped := func(t *testing.T, b *bench, task *api.Task) *agent {
		t.Helper()
		if !facts.OfCompose(task.ServiceAnnotations.Labels) {
			task.Annotations.Labels = replica.NewID().Put(task.Annotations.Labels)
		}
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		a.after(t, time.Hour, running, stoppedText)
		if c := condition.Of(&api.Task{Status: a.status()}); b.record(id).State != Exited || c.Traffic() != condition.Excluded || b.traffic.serving(id) {
			t.Fatalf("the container is %v, and its condition %+v", b.record(id).State, c)
		}
		return a
	}
	starts := func(t *testing.T, b *bench, a *agent, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		if a.after(t, 2*time.Second, running); !b.traffic.serving(id) {
			t.Fatal("the started container does not serve")
		}
	}
	leaderless(t, "a crash after the start ends the task", func(t *testing.T, b *bench, task *api.Task) {
		b.leader.set(true, nil)
		a := stopped(t, b, task)
		starts(t, b, a, b.node.Start(t.Context(), id))
		starts(t, b, a, b.node.Restart(t.Context(), id, nil, ""))
		b.rt.end(id, 1)
		a.after(t, time.Second, api.TaskStateFailed, "non-zero exit (1)")
		if err := b.node.Start(t.Context(), id); !cerrdefs.IsConflict(err) {
			t.Errorf("the start of a failed task returns %v", err)
		}
	})
	leaderless(t, "one of several replicas", func(t *testing.T, b *bench, task *api.Task) {
		task.ServiceAnnotations.Labels = map[string]string{}
		facts.MarkCompose(task.ServiceAnnotations.Labels)
		a := stopped(t, b, task)
		unmarked := task.Copy()
		unmarked.ServiceAnnotations.Labels = nil // as after the deploy of an earlier client
		if err := a.c.Update(t.Context(), unmarked); err != nil {
			t.Fatal(err)
		}
		starts(t, b, a, b.node.Start(t.Context(), id))
	})
	leaderless(t, "the daemon dies before it begins the stop", func(t *testing.T, b *bench, task *api.Task) {
		b.leader.set(true, nil)
		task.Annotations.Labels = replica.NewID().Put(task.Annotations.Labels)
		a := startAgent(t, b, task)
		a.after(t, 2*time.Second, running)
		c, _ := b.node.containerAPI.registry.byID(id)
		b.node.containerAPI.hold(c)
		a.after(t, time.Second, running)
		a = a.restart(t, b, task)
		a.after(t, time.Second, running)
		b.rt.end(id, 1)
		a.after(t, time.Second, api.TaskStateFailed, "non-zero exit (1)")
	})
	leaderless(t, "a new daemon knows that the task has ended", func(t *testing.T, b *bench, task *api.Task) {
		a := stopped(t, b, task)
		if err := a.c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		a.stop()
		b.close()
		b.open()
		if err := b.node.Start(t.Context(), id); !cerrdefs.IsConflict(err) {
			t.Errorf("the start returns %v", err)
		}
	})
	leaderless(t, "neither a new daemon nor a missing leader starts it", func(t *testing.T, b *bench, task *api.Task) {
		a := stopped(t, b, task).restart(t, b, task)
		a.after(t, time.Hour, running, stoppedText)
		starts(t, b, a, b.node.Start(t.Context(), id))
		b.rt.end(id, 1)
		a.after(t, time.Second, running, "restarting without a leader")
	})
	leaderless(t, "a new daemon has not got the task", func(t *testing.T, b *bench, task *api.Task) {
		stopped(t, b, task).stop()
		b.close()
		b.open()
		if err := b.node.Start(t.Context(), id); !cerrdefs.IsUnavailable(err) || b.record(id).State != Exited {
			t.Errorf("the start returns %v, and the container is %v", err, b.record(id).State)
		}
	})
	leaderless(t, "stopped while it waits for a restart", func(t *testing.T, b *bench, task *api.Task) {
		a := stopped(t, b, task)
		starts(t, b, a, b.node.Start(t.Context(), id))
		b.rt.end(id, 1)
		a.after(t, time.Second, running, "restarting without a leader")
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		a.after(t, time.Hour, running, stoppedText)
		starts(t, b, a, b.node.Start(t.Context(), id))
		b.rt.end(id, 1)
		if a.after(t, time.Minute, running); !b.traffic.serving(id) {
			t.Error("the stop still prevents restarts")
		}
	})
	leaderless(t, "it cannot start beside its successor", func(t *testing.T, b *bench, task *api.Task) {
		a := stopped(t, b, task)
		if err := a.c.Shutdown(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Start(t.Context(), id); !cerrdefs.IsConflict(err) || b.record(id).State != Exited {
			t.Errorf("the start returns %v, and the container is %v", err, b.record(id).State)
		}
	})
	leaderless(t, "its removal ends the task", func(t *testing.T, b *bench, task *api.Task) {
		a := stopped(t, b, task)
		if err := b.node.Remove(t.Context(), id, false, false); err != nil {
			t.Fatal(err)
		}
		a.after(t, time.Second, api.TaskStateFailed, "was removed")
	})
	for name, change := range map[string]func(*api.Task){
		"a task of Swarm ends": func(*api.Task) {},
		"a migration ends": func(t *api.Task) {
			t.Annotations.Labels, t.ServiceAnnotations.Labels = replica.NewID().Put(nil), map[string]string{}
			facts.MarkMigration(t.ServiceAnnotations.Labels)
			t.Spec.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
		},
	} {
		leaderless(t, name, func(t *testing.T, b *bench, task *api.Task) {
			b.leader.set(true, nil)
			change(task)
			a := startAgent(t, b, task)
			a.after(t, 2*time.Second, running)
			if err := b.node.Stop(t.Context(), id, nil, "KILL"); err != nil {
				t.Fatal(err)
			}
			a.after(t, time.Second, api.TaskStateFailed, "non-zero exit")
		})
	}
}
