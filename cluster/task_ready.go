// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

// taskReadiness is the body of rpc.CallSetTaskReady.
type taskReadiness struct {
	Task  string
	Ready bool
}

func setTaskReady(s *store.MemoryStore, taskID string, ready bool) error {
	return s.Update(func(tx store.Tx) error {
		t := store.GetTask(tx, taskID)
		switch {
		case t == nil:
			return errdefs.ErrNotFound.WithMessage("no such task")
		case t.DesiredState > api.TaskStateRunning || t.Status.State > api.TaskStateRunning:
			return errdefs.ErrFailedPrecondition.WithMessage("it has ended or is about to")
		case !SetReady(&t.Annotations, ready):
			return nil
		}
		return store.UpdateTask(tx, t)
	})
}

// SetReady sets or removes the label and reports whether that changed anything.
func SetReady(a *api.Annotations, ready bool) (changed bool) {
	if Ready(*a) == ready {
		return false
	}
	if ready {
		delete(a.Labels, ReadyLabel)
		return true
	}
	if a.Labels == nil {
		a.Labels = make(map[string]string)
	}
	a.Labels[ReadyLabel] = "false"
	return true
}
