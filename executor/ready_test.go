// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/swarmspec"
)

func withReadyLabel(task *api.Task, ready string) *api.Task {
	task = task.Copy()
	task.Annotations.Labels = map[string]string{}
	if ready != "" {
		task.Annotations.Labels[record.LabelReady] = ready
	}
	return task
}

// An operator withdraws a healthy task: it does not fail open, and stays withdrawn over a restart of
// the daemon, until the label is "true" or gone.
func TestOperatorWithdrawsTask(t *testing.T) {
	for _, lifted := range []string{"true", ""} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer func() { b.close() }()
			task, c := running(t, b, everySecond(3), map[string]string{healthcheck.LabelFailOpen: "true"})
			id := taskContainerID("task1")
			if err := c.Update(t.Context(), withReadyLabel(task, "false")); err != nil {
				t.Fatal(err)
			}
			out := func(when string) {
				t.Helper()
				if m := b.traffic.backend(id); m.Serving || m.Unhealthy || !m.Process {
					t.Errorf("%s: wrong backend %+v", when, m)
				}
			}
			out("after the update")
			if text := reportedStatus(t, c); !strings.HasPrefix(text, "withdrawn: not ready") {
				t.Errorf("the reported status is %q", text)
			}
			time.Sleep(5 * time.Second) // its probe passes meanwhile
			out("after passes")
			if s := mustGet(t, b, "web"); s.Health.Status.String() != "healthy" {
				t.Errorf("health is %v, want healthy", s.Health.Status)
			}
			b.close()
			b.open()
			out("after a restart")
			time.Sleep(5 * time.Second)
			out("after a restart and passes")
			c = controllerOf(t, b, withReadyLabel(task, "false"))
			if text := reportedStatus(t, c); text == "" {
				t.Error("the withdrawal is not reported after the restart")
			}
			if err := c.Update(t.Context(), withReadyLabel(task, lifted)); err != nil {
				t.Fatal(err)
			}
			if !b.traffic.serving(id) || reportedStatus(t, c) != "" {
				t.Errorf("label %q: the task does not serve again", lifted)
			}
		})
	}
}

// A task that is withdrawn from the start becomes RUNNING without traffic. The label comes with the
// task even if the node missed an update.
func TestTaskUnreadyFromTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task := withReadyLabel(webTask(everySecond(3)), "false")
		c := prepared(t, b, task)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		id := taskContainerID("task1")
		if b.traffic.serving(id) {
			t.Error("a task that is not ready serves")
		}
		controllerOf(t, b, withReadyLabel(task, "true"))
		synctest.Wait()
		if !b.traffic.serving(id) {
			t.Error("a task that is ready again does not serve")
		}
	})
}

func nodeWithReadyLabel(ready string) *api.Node {
	n := &api.Node{ID: "node1"}
	if ready != "" {
		n.Spec.Annotations.Labels = map[string]string{record.LabelReady: ready}
	}
	return n
}

// Withdrawing a node withdraws all its tasks, including later ones, but no
// container of `run`.
func TestOperatorWithdrawsNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer func() { b.close() }()
		running(t, b, nil, nil)
		byHand := created(t, b, nil)
		if err := b.node.Start(t.Context(), byHand); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Configure(t.Context(), nodeWithReadyLabel("false")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		second := webTask(nil)
		second.ID, second.Slot = "task2", 2
		c := prepared(t, b, second)
		if err := c.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		serving := func() [3]bool {
			return [3]bool{b.traffic.serving(taskContainerID("task1")), b.traffic.serving(taskContainerID("task2")), b.traffic.serving(byHand)}
		}
		if got := serving(); got != [3]bool{false, false, true} {
			t.Errorf("after the withdrawal: serving %v", got)
		}
		if text := reportedStatus(t, c); !strings.Contains(text, "node") {
			t.Errorf("the reported status is %q", text)
		}
		b.close()
		b.open()
		if got := serving(); got != [3]bool{false, false, true} {
			t.Errorf("after a restart of the daemon: serving %v", got)
		}
		if err := b.node.Configure(t.Context(), nodeWithReadyLabel("")); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if got := serving(); got != [3]bool{true, true, true} {
			t.Errorf("after the node is ready again: serving %v", got)
		}
	})
}

// Running tasks follow the labels of their service.
func TestServiceLabelsChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task, c := running(t, b, nil, nil)
		changed := task.Copy()
		changed.ServiceAnnotations.Labels = map[string]string{healthcheck.LabelDrain: "7s", healthcheck.LabelFailOpen: "true", swarmspec.LabelProxyProtocol: "v2"}
		if err := c.Update(t.Context(), changed); err != nil {
			t.Fatal(err)
		}
		if !b.traffic.backend(taskContainerID("task1")).FailOpen {
			t.Error("the new fail-open label has no effect")
		}
		// An older satld ignored this label. Its tasks get the header with the first update.
		if !b.traffic.backend(taskContainerID("task1")).Ports[0].ProxyProtocol {
			t.Error("the new label for PROXY protocol headers has no effect")
		}
		begun := time.Now()
		if err := c.Shutdown(t.Context()); err != nil || time.Since(begun) != 7*time.Second {
			t.Errorf("Shutdown returned %v after %v, want nil after 7s", err, time.Since(begun))
		}
	})
}
