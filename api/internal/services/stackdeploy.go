// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/identity"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster"
	"satld/cluster/objects"
	"satld/internal/fault"
	"satld/internal/limits"
	"satld/internal/stacks"
	"satld/swarmspec"
)

// deployer is a Cluster that can write the services of a stack together.
type deployer interface {
	DeployStack(context.Context, stacks.Step) (stacks.Result, error)
}

// recreator is a Cluster that knows the directories of this node.
type recreator interface {
	RecreateDeleted(ctx context.Context, paths []string) ([]string, error)
}

var (
	_ deployer  = (*cluster.Node)(nil)
	_ recreator = (*cluster.Node)(nil)
)

// longestPath is Linux's PATH_MAX.
const longestPath = 4096

var errNoReleases = fault.NotSupported("the leader of the cluster keeps no releases of stacks: upgrade all managers")

func (h *Handler) deployStack(w http.ResponseWriter, r *http.Request) error {
	var in satl.DeployStack
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	step := stacks.Step{
		Stack: httpx.PathVar(r, "name"), Deploy: cmp.Or(in.Deploy, identity.NewID()), After: in.Deploy,
		Remove: in.Remove, Later: in.Later, OneOff: in.OneOff, Failed: in.Failed, File: in.File,
	}
	declared, err := declaredSpecs(step.Stack, in)
	if err != nil {
		return err
	}
	specs, admitted := make([]*api.ServiceSpec, len(declared)), make([]admit.Result, len(declared))
	for i, s := range in.Services {
		if specs[i], admitted[i], err = h.admitDeployed(r.Context(), h.Admit.Together(declared), s); err != nil {
			return fmt.Errorf("service %s: %w", s.Spec.Name, err)
		}
	}
	effects := h.effectsOf(specs, in.Remove)
	recreated, err := h.recreateDeleted(r.Context(), in.Missing)
	if err != nil {
		return err
	}
	out, err := h.writeStep(r.Context(), step, specs)
	if err != nil {
		return err
	}
	out.Warnings, out.Descriptions = append(effects.Warnings, recreated...), effects.Descriptions
	for i, a := range admitted {
		h.logAdmission(declared[i].Name, a)
		out.Warnings = append(out.Warnings, a.Warnings...)
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// effectsOf returns what a deploy means for the data and the updates of its services. It compares with the stored ones.
func (h *Handler) effectsOf(specs []*api.ServiceSpec, removed []string) satl.StackWarnings {
	out := satl.StackWarnings{Warnings: []string{}, Descriptions: map[string]string{}}
	for _, name := range removed {
		out.Warnings = append(out.Warnings, h.Admit.LeftBehind(nil, h.serviceNamed(name))...)
	}
	for _, spec := range specs {
		current := h.serviceNamed(spec.Annotations.Name)
		out.Warnings = append(out.Warnings, h.Admit.LeftBehind(spec, current)...)
		if text := h.Admit.NewDescription(spec, current); text != "" {
			out.Descriptions[spec.Annotations.Name] = text
		}
	}
	return out
}

// recreateDeleted serves satl.DeployStack.Missing, and returns a warning for each directory that it creates.
func (h *Handler) recreateDeleted(ctx context.Context, missing []string) (warnings []string, _ error) {
	node, ok := h.Cluster.(recreator)
	if !ok || len(missing) == 0 {
		return nil, nil
	}
	created, err := node.RecreateDeleted(ctx, missing)
	for _, dir := range created {
		warnings = append(warnings, fmt.Sprintf("WARNING: directory %s was deleted, and is created again without its files: a task that keeps running sees it after a restart", dir))
	}
	return warnings, err
}

// declaredSpecs returns the specs of a request, if it is consistent.
func declaredSpecs(stack string, in satl.DeployStack) (specs []swarm.ServiceSpec, _ error) {
	if err := limits.ObjectSpec.Check("the names of later services", int64(len(strings.Join(in.Later, " ")))); err != nil {
		return nil, err
	}
	if len(in.File) > longestPath {
		return nil, fault.Invalid("the path of the Compose file has more than %d bytes", longestPath)
	}
	names := slices.Concat(in.Remove, in.Later)
	for _, s := range in.Services {
		if s.Spec.Labels[swarmspec.LabelStack] != stack {
			return nil, fault.Invalid("service %s must have the label %s=%s", s.Spec.Name, swarmspec.LabelStack, stack)
		}
		specs, names = append(specs, s.Spec), append(names, s.Spec.Name)
	}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[strings.ToLower(name)] {
			return nil, fault.Invalid("service %s is named twice in the deploy", name)
		}
		seen[strings.ToLower(name)] = true
	}
	return specs, nil
}

// admitDeployed returns a spec as its creation or update would store it.
func (h *Handler) admitDeployed(ctx context.Context, checker *admit.Checker, s satl.DeployedService) (*api.ServiceSpec, admit.Result, error) {
	if _, err := registry.DecodeAuthConfig(s.RegistryAuth); err != nil {
		return nil, admit.Result{}, fault.Invalid("invalid RegistryAuth: %v", err)
	}
	current := h.serviceNamed(s.Spec.Name)
	spec, admitted, err := checker.Service(ctx, &s.Spec, current)
	if err == nil && current != nil {
		err = checker.CanaryNodes(spec, current)
	}
	if err != nil {
		return nil, admit.Result{}, err
	}
	return spec, admitted, h.Writer.Prepare(spec, cmp.Or(current, &api.Service{}), s.RegistryAuth, "")
}

// serviceNamed returns the service with a name, or nil.
func (h *Handler) serviceNamed(name string) *api.Service {
	return cmp.Or(objects.ServicesNamed(h.Cluster, name)...)
}

// writeStep has the leader write a step with these specs.
func (h *Handler) writeStep(ctx context.Context, step stacks.Step, specs []*api.ServiceSpec) (satl.StackDeployed, error) {
	leader, ok := h.Cluster.(deployer)
	if !ok {
		return satl.StackDeployed{}, errNoReleases
	}
	for _, spec := range specs {
		encoded, err := spec.Marshal()
		if err != nil {
			return satl.StackDeployed{}, err
		}
		step.Specs = append(step.Specs, encoded)
	}
	result, err := leader.DeployStack(ctx, step)
	if status.Code(err) == codes.Unimplemented {
		err = errNoReleases
	}
	return satl.StackDeployed{Deploy: step.Deploy, Release: result.Release, IDs: result.IDs}, err
}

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
	out := satl.StackRolledBack{Returns: plan.To, Removed: plan.InTheWay, Kept: plan.Added}
	if !in.KeepAdded {
		out.Removed, out.Kept = append(out.Removed, out.Kept...), nil
	}
	step.Returns, step.Remove = plan.To, out.Removed
	if err = h.admitRestored(r.Context(), plan.Specs); err == nil {
		out.StackDeployed, err = h.writeStep(r.Context(), step, plan.Specs)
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

// admitRestored checks that earlier specs would be admitted today, and renews their credentials.
func (h *Handler) admitRestored(ctx context.Context, specs []*api.ServiceSpec) error {
	var shown []swarm.ServiceSpec
	for _, spec := range specs {
		s, err := renderService(&api.Service{Spec: *spec.Copy()})
		if err != nil {
			return err
		}
		shown = append(shown, s.Spec)
	}
	for i, spec := range specs {
		current := h.serviceNamed(spec.Annotations.Name)
		if _, _, err := h.Admit.Together(shown).Service(ctx, &shown[i], current); err != nil {
			return fmt.Errorf("service %s: %w", spec.Annotations.Name, err)
		}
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
