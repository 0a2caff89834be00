// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/swarmspec"
)

// updateRecorder is a fake executor that records the updates of its controllers.
type updateRecorder struct {
	*fakeExecutor
	mu    sync.Mutex
	ready map[string]bool // by task
}

func (r *updateRecorder) Controller(t *api.Task) (exec.Controller, error) {
	c, err := r.fakeExecutor.Controller(t)
	return recordedController{c.(*fakeController), r}, err
}

type recordedController struct {
	*fakeController
	r *updateRecorder
}

func (c recordedController) Update(_ context.Context, t *api.Task) error {
	c.r.mu.Lock()
	defer c.r.mu.Unlock()
	c.r.ready[t.ID] = swarmspec.Ready(t.Annotations)
	return nil
}

// TestTaskReady checks that an operator's withdrawal is stored with the task
// and reaches its node, without restarting or replacing the task.
func TestTaskReady(t *testing.T) {
	t.Parallel()
	f := &updateRecorder{fakeExecutor: newFake(), ready: map[string]bool{}}
	n := startNode(t, stateDir(t), f, nil)
	web := create(t, n, replicas("web", 1))
	task := awaitLive(t, n, web.ID, 1)[0]
	for _, ready := range []bool{false, false, true} {
		if err := n.SetTaskReady(t.Context(), task.ID, ready); err != nil {
			t.Fatal(err)
		}
		eventually(t, 10*time.Second, "the controller is updated", func() string {
			f.mu.Lock()
			defer f.mu.Unlock()
			if got, ok := f.ready[task.ID]; !ok || got != ready {
				return "not yet"
			}
			return ""
		})
		now := awaitLive(t, n, web.ID, 1)[0]
		if now.ID != task.ID || swarmspec.Ready(now.Annotations) != ready {
			t.Errorf("%+v", now)
		}
	}
	if err := n.SetTaskReady(t.Context(), "unknown", false); !errdefs.IsNotFound(err) {
		t.Errorf("no such task: %v", err)
	}
	err := n.Store().Update(func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{ID: "ended", DesiredState: api.TaskStateShutdown})
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.SetTaskReady(t.Context(), "ended", false); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("a task that is to end: %v", err)
	}
}
