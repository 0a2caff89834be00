// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"fmt"
	"net/http"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/internal/model/deploys"
	"satld/internal/model/replica"
	"satld/internal/model/stacks"
)

func (h *Handler) rollBackStack(w http.ResponseWriter, r *http.Request) error {
	var in satl.RollbackStack
	if err := httpx.DecodeOptionalJSON(w, r, &in); err != nil {
		return err
	}
	step := stacks.Step{Stack: httpx.PathVar(r, "name"), Deploy: identity.NewID(), After: in.After}
	var plan stacks.Rollback
	err := h.viewStack(step.Stack, func(s *stacks.Stack) (err error) {
		if err := s.Admit(step); err != nil {
			return err
		}
		step.After, step.Undoes = s.Writer, s.Current().Number // the plan is valid for no other state
		plan, err = s.PlanRollback(in.Release)
		return err
	})
	if err != nil {
		return err
	}
	out := satl.StackRolledBack{Returns: plan.To, Removed: plan.InTheWay, Kept: plan.Added, Finishes: in.Finish}
	if !in.KeepAdded {
		out.Removed, out.Kept = append(out.Removed, out.Kept...), nil
	}
	step.Returns, step.Remove = plan.To, out.Removed
	if err = h.admitRestored(r.Context(), plan.Specs); err == nil {
		out.StackDeployed, err = h.writeRollback(r.Context(), in, step, plan)
	}
	if err != nil {
		return fmt.Errorf("return stack %s to release %d: %w", step.Stack, plan.To, err)
	}
	out.Warnings = plan.Notes
	for _, spec := range plan.Specs {
		out.Restored = append(out.Restored, spec.Annotations.Name)
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// writeRollback begins a rollback.
func (h *Handler) writeRollback(ctx context.Context, in satl.RollbackStack, step stacks.Step, plan stacks.Rollback) (satl.StackDeployed, error) {
	if !in.Finish {
		return h.writeStep(ctx, step, plan.Specs)
	}
	d := plan.Deploy(step.Stack, in.KeepAdded)
	d.Base = step.Undoes
	begun, err := h.Cluster.RunDeploy(ctx, deploys.Request{Deploy: d})
	out := satl.StackDeployed{Deploy: begun.ID, Release: begun.Release, IDs: map[string]string{}}
	for _, s := range begun.Services {
		out.IDs[s.Name] = s.ID
	}
	return out, err
}

// admitRestored checks that earlier specs would be admitted today, and renews their credentials.
func (h *Handler) admitRestored(ctx context.Context, specs []*api.ServiceSpec) error {
	var shown []swarm.ServiceSpec
	for _, spec := range specs {
		s, err := renderService(&api.Service{Spec: *spec.Copy()})
		if err != nil {
			return err
		}
		delete(s.Spec.Labels, replica.Label) // the leader decides it, and a service that is about to go may have it
		shown = append(shown, s.Spec)
	}
	admitted, err := h.Admit.Stack(ctx, satl.Stack{Services: shown}, admit.Reuse)
	if err != nil {
		return err
	}
	for i, spec := range specs {
		current := admitted.Changes[i].Current
		if current == nil {
			continue
		}
		container := spec.Task.GetContainer()
		if auth := restoredAuth(container, current.Spec.Task.GetContainer()); auth != "" {
			container.PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: auth}
		}
	}
	return nil
}
