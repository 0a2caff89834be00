// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"errors"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/failures"
	"satld/internal/model/revision"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator"
)

// cleanUp deletes what removed services have left. If that fails, the next removal of any service makes up for it.
func (c *control) cleanUp(serviceIDs ...string) {
	if len(serviceIDs) == 0 {
		return
	}
	var err error
	for _, id := range serviceIDs {
		err = errors.Join(err, failures.Drop(c.store, id))
	}
	if err := errors.Join(err, c.store.Update(stacks.Sweep), revision.Sweep(c.store)); err != nil {
		c.log.Warn("cannot remove reports and revisions of removed services", "service_ids", serviceIDs, "err", err)
	}
}

// deployStack answers rpc.CallDeployStack. It writes all services of a step, or none.
func (c *control) deployStack(ctx context.Context, _ string, step stacks.Step) (result stacks.Result, err error) {
	w := stackWriter{Step: step}
	for _, encoded := range step.Specs {
		spec := new(api.ServiceSpec)
		if err := spec.Unmarshal(encoded); err != nil {
			return result, fault.Invalid("decode a service of stack %s: %v", step.Stack, err)
		}
		w.specs, w.names = append(w.specs, spec), append(w.names, spec.Annotations.Name)
	}
	release, err := c.limited.turns.alone(ctx)
	if err != nil {
		return result, err
	}
	err = c.store.Update(func(tx store.Tx) error {
		w.tx, w.now = tx, time.Now()
		stack := stacks.Read(tx, orchestrator.Revisions, step.Stack, w.now)
		if err := stack.Admit(step); err != nil {
			return err
		}
		if err := stack.Save(tx); err != nil { // it pins the revisions that are about to be replaced
			return err
		}
		if err := w.writeAll(ctx); err != nil {
			return err
		}
		result = stack.Follow(step, w.names)
		return stack.Save(tx)
	})
	release()
	if err != nil {
		return stacks.Result{}, err
	}
	c.cleanUp(w.removed...)
	return result, nil
}

// deleteFromStack deletes a service, and keeps its spec for a rollback: one that was never updated has no stored revision.
func deleteFromStack(tx store.Tx, s *api.Service) error {
	if err := revision.Read(tx, s).Save(tx, s.ID); err != nil {
		return err
	}
	return store.DeleteService(tx, s.ID)
}

// noteRelease stores the releases of the stack that a spec belongs to, if any.
func noteRelease(tx store.Tx, spec *api.ServiceSpec) error {
	name := stacks.Of(spec)
	if name == "" {
		return nil
	}
	return stacks.Read(tx, orchestrator.Revisions, name, time.Now()).Save(tx)
}

// asRelease performs a write of a single service, so that its stack has a release for the states before and after it.
func asRelease(tx store.Tx, spec *api.ServiceSpec, write func() error) error {
	if err := noteRelease(tx, spec); err != nil {
		return err
	}
	if err := write(); err != nil {
		return err
	}
	return noteRelease(tx, spec)
}

func (l limited) RemoveService(ctx context.Context, r *api.RemoveServiceRequest) (*api.RemoveServiceResponse, error) {
	inStack := false
	err := l.store.Update(func(tx store.Tx) error {
		s := storepeek.Service(tx, r.ServiceID)
		inStack = s != nil && stacks.Of(&s.Spec) != ""
		if !inStack {
			return nil
		}
		return asRelease(tx, &s.Spec, func() error { return deleteFromStack(tx, s) })
	})
	if err != nil {
		return nil, err
	}
	if !inStack {
		return l.ControlServer.RemoveService(ctx, r)
	}
	return &api.RemoveServiceResponse{}, nil
}
