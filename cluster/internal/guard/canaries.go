// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"errors"
	"fmt"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/condition"
	"satld/internal/storepeek"
	"satld/orchestrator"
	"satld/swarmspec"
)

// markStandby completes the first RUNNING status of canaries without traffic. The agent of earlier releases
// clears the error at each change of state, and can give the reason only in its next report.
func markStandby(s *store.MemoryStore, updates []*api.UpdateTaskStatusRequest_TaskStatusUpdate) {
	s.View(func(tx store.ReadTx) {
		for _, u := range updates {
			if u.Status == nil || u.Status.State != api.TaskStateRunning || u.Status.Err != "" || condition.In(u.Status) {
				continue
			}
			if t := storepeek.Task(tx, u.TaskID); t != nil && t.Status.State < api.TaskStateRunning && swarmspec.CanaryOf(t) == swarmspec.CanaryStandby {
				u.Status.Err = condition.TextStandby
			}
		}
	})
}

// updateService is SwarmKit's UpdateService, except that the state of a rollout survives it
// where it must: see orchestrator.CarryOver. SwarmKit has no hook in its transaction, so it
// updates a copy of the store, and the corrected result is written in one step.
func (l limited) updateService(ctx context.Context, r *api.UpdateServiceRequest) (*api.UpdateServiceResponse, error) {
	var old *api.Service
	var snapshot *api.StoreSnapshot
	var correct func(*api.Service)
	var err error
	l.store.View(func(tx store.ReadTx) {
		if old = store.GetService(tx, r.ServiceID); old == nil {
			return
		}
		if correct = orchestrator.CarryOver(tx, old, r); correct != nil {
			snapshot, err = referable(tx)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case snapshot == nil:
		return l.ControlServer.UpdateService(ctx, r)
	}
	scratch := store.NewMemoryStore(nil)
	defer scratch.Close()
	if err := scratch.Restore(snapshot); err != nil {
		return nil, fmt.Errorf("copy the store: %w", err)
	}
	resp, err := swarmKitControl(scratch, nil).UpdateService(ctx, r)
	if err != nil {
		return nil, err
	}
	updated := resp.Service
	correct(updated)
	if *r.ServiceVersion != old.Meta.Version {
		return nil, store.ErrSequenceConflict
	}
	if err := l.store.Update(func(tx store.Tx) error { return store.UpdateService(tx, updated) }); err != nil {
		return nil, err
	}
	return resp, nil
}

// referable returns the objects against which SwarmKit checks the spec of a service.
func referable(tx store.ReadTx) (*api.StoreSnapshot, error) {
	var s api.StoreSnapshot
	var errs [4]error
	s.Services, errs[0] = store.FindServices(tx, store.All)
	s.Networks, errs[1] = store.FindNetworks(tx, store.All)
	s.Secrets, errs[2] = store.FindSecrets(tx, store.All)
	s.Configs, errs[3] = store.FindConfigs(tx, store.All)
	return &s, errors.Join(errs[:]...)
}
