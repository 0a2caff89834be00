// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/manager/state/testutils"
)

// stalledDisk is a proposer whose writes time out while stalled is set.
type stalledDisk struct {
	testutils.MockProposer
	stalled atomic.Bool
}

func (d *stalledDisk) ProposeValue(ctx context.Context, actions []api.StoreAction, commit func()) error {
	if d.stalled.Load() {
		return context.DeadlineExceeded
	}
	return d.MockProposer.ProposeValue(ctx, actions, commit)
}

func TestRemovedTasksAreDeletedAfterFailedWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := new(stalledDisk)
		s := store.NewMemoryStore(disk)
		defer s.Close()
		for _, state := range []api.TaskState{api.TaskStatePending, api.TaskStateRunning, api.TaskStateShutdown} {
			task := &api.Task{ID: state.String(), ServiceID: "web", DesiredState: api.TaskStateRemove, Status: api.TaskStatus{State: state}}
			if err := s.Update(func(tx store.Tx) error { return store.CreateTask(tx, task) }); err != nil {
				t.Fatal(err)
			}
		}
		disk.stalled.Store(true)
		go func() { _ = New(s, "n1", slog.New(slog.DiscardHandler)).Run(t.Context()) }() // it ends with the test
		time.Sleep(time.Minute)
		disk.stalled.Store(false)
		time.Sleep(2 * fullPeriod)
		s.View(func(tx store.ReadTx) {
			if left, err := store.FindTasks(tx, store.All); err != nil || len(left) != 1 || left[0].Status.State != api.TaskStateRunning {
				t.Errorf("left are %v, %v; want the running task", left, err)
			}
		})
	})
}
