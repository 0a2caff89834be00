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

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
)

// longestPath is Linux's PATH_MAX.
const longestPath = 4096

func (h *Handler) deployStack(w http.ResponseWriter, r *http.Request) error {
	var in satl.DeployStack
	if err := httpx.DecodeJSON(w, r, &in); err != nil {
		return err
	}
	step := stacks.Step{
		Stack: httpx.PathVar(r, "name"), Deploy: cmp.Or(in.Deploy, identity.NewID()), After: in.Deploy,
		Remove: in.Remove, Later: in.Later, OneOff: in.OneOff, Failed: in.Failed, File: in.File,
	}
	var out satl.StackDeployed
	effects, err := h.admitStack(r.Context(), step.Stack, in, func(specs []*api.ServiceSpec) (err error) {
		out, err = h.writeStep(r.Context(), step, specs)
		return err
	})
	if err != nil {
		return err
	}
	out.Warnings, out.Descriptions = effects.Warnings, effects.Descriptions
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// admitStack calls write with the admitted specs of a request, and returns what the user should know about them.
func (h *Handler) admitStack(ctx context.Context, stack string, in satl.DeployStack, write func([]*api.ServiceSpec) error) (out satl.StackWarnings, _ error) {
	declared, err := declaredSpecs(stack, in)
	if err != nil {
		return out, err
	}
	specs, admitted := make([]*api.ServiceSpec, len(declared)), make([]admit.Result, len(declared))
	for i, s := range in.Services {
		if specs[i], admitted[i], err = h.admitDeployed(ctx, h.Admit.Together(declared), s); err != nil {
			return out, fmt.Errorf("service %s: %w", s.Spec.Name, err)
		}
	}
	out = h.effectsOf(declared, specs, in.Remove)
	recreated, err := h.recreateDeleted(ctx, in.Missing)
	if err != nil {
		return out, err
	}
	if err := write(specs); err != nil {
		return out, err
	}
	out.Warnings = append(out.Warnings, recreated...)
	for i, a := range admitted {
		h.logAdmission(declared[i].Name, a)
		out.Warnings = append(out.Warnings, a.Warnings...)
	}
	return out, nil
}

// effectsOf returns what a deploy means for the data and the updates of its services. It compares with the stored ones.
func (h *Handler) effectsOf(declared []swarm.ServiceSpec, specs []*api.ServiceSpec, removed []string) satl.StackWarnings {
	out := satl.StackWarnings{Warnings: []string{}, Descriptions: map[string]string{}}
	for _, name := range removed {
		if old := h.serviceNamed(name); old != nil {
			out.Warnings = append(out.Warnings, h.Admit.UnnamedWarnings(h.renamed(old, specs), old)...)
		}
	}
	together := h.Admit.Together(declared)
	for i, spec := range specs {
		current := h.serviceNamed(spec.Annotations.Name)
		gap := cmp.Or(together.GapWarning(&declared[i], spec, current), together.GuessedGapWarning(spec, current))
		out.Warnings = append(out.Warnings, h.ifRestarts(gap, spec, current)...)
		out.Warnings = append(out.Warnings, h.Admit.UnnamedWarnings(spec, current)...)
		out.Warnings = append(out.Warnings, h.Admit.HiddenFileWarnings(spec, current)...)
		if text := together.NewDescription(spec, current); text != "" {
			out.Descriptions[spec.Annotations.Name] = text
		}
	}
	out.Warnings = append(out.Warnings, h.replacedSourceWarnings(specs)...)
	return out
}

// ifRestarts returns a warning, which may be "", if writing an admitted spec would replace tasks.
func (h *Handler) ifRestarts(warning string, next *api.ServiceSpec, current *api.Service) []string {
	if warning == "" {
		return nil
	}
	if preview, err := h.previewOf(next, current); err != nil || !preview.Restarts { // the write reports the error
		return nil
	}
	return []string{warning}
}

// renamed returns the spec in which a removed service continues under another name, or nil.
func (h *Handler) renamed(removed *api.Service, specs []*api.ServiceSpec) *api.ServiceSpec {
	if replica.In(removed.Spec.Annotations.Labels) == "" {
		return nil // a derived ID ends with its service
	}
	for _, spec := range specs {
		if h.serviceNamed(spec.Annotations.Name) == nil && stacks.Renames(spec, &removed.Spec) {
			return spec
		}
	}
	return nil
}

// recreateDeleted serves satl.DeployStack.Missing, and returns a warning for each directory that it creates.
func (h *Handler) recreateDeleted(ctx context.Context, missing []string) (warnings []string, _ error) {
	if len(missing) == 0 {
		return nil, nil
	}
	created, err := h.Cluster.RecreateDeleted(ctx, missing)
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
		if s.Spec.Labels[dockerlabel.Stack] != stack {
			return nil, fault.Invalid("service %s must have the label %s=%s", s.Spec.Name, dockerlabel.Stack, stack)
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
		err = checker.Canaries(spec, current)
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
	for _, spec := range specs {
		encoded, err := spec.Marshal()
		if err != nil {
			return satl.StackDeployed{}, err
		}
		step.Specs = append(step.Specs, encoded)
	}
	result, err := h.Cluster.DeployStack(ctx, step)
	return satl.StackDeployed{Deploy: step.Deploy, Release: result.Release, IDs: result.IDs}, err
}
