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
	"satld/internal/model/dockerlabel"
	"satld/internal/model/stacks"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
)

// longestPath is Linux's PATH_MAX.
const longestPath = 4096

func (h *Handler) deployStack(w http.ResponseWriter, r *http.Request, in satl.DeployStack) error {
	step := stacks.Step{
		Stack: httpx.PathVar(r, "name"), Deploy: cmp.Or(in.Deploy, identity.NewID()), After: in.Deploy,
		Remove: in.Remove, Later: in.Later, OneOff: in.OneOff, Failed: in.Failed, File: in.File,
	}
	var out satl.StackDeployed
	effects, err := h.admitStack(r.Context(), step.Stack, in, func(specs []*api.ServiceSpec) (err error) {
		out, err = h.writeStep(r.Context(), step, specs)
		return err
	})
	out.Warnings, out.Descriptions = effects.Warnings, effects.Descriptions
	return httpx.Result(w, out, err)
}

// admitStack calls write with the admitted specs of a request, and returns what the user should know about them.
func (h *Handler) admitStack(ctx context.Context, stack string, in satl.DeployStack, write func([]*api.ServiceSpec) error) (out satl.StackWarnings, _ error) {
	declared, auth, err := declaredSpecs(stack, in)
	if err != nil {
		return out, err
	}
	admitted, out, err := h.admitDeploy(ctx, satl.Stack{Services: declared, Remove: in.Remove}, auth, admit.Write)
	if err != nil {
		return out, err
	}
	recreated, err := h.recreateDeleted(ctx, in.Missing)
	if err != nil {
		return out, err
	}
	addWarnings(&out, recreated)
	if err := write(admitted.Specs()); err != nil {
		return out, err
	}
	for _, c := range admitted.Changes {
		h.logAdmission(c)
	}
	return out, nil
}

// admitDeploy is all that a deploy does before its write, and so all of a dry run. auth has registry credentials by service.
func (h *Handler) admitDeploy(ctx context.Context, stack satl.Stack, auth map[string]string, purpose admit.Purpose) (_ *admit.Request, out satl.StackWarnings, _ error) {
	admitted, err := h.Admit.Stack(ctx, stack, purpose)
	if err != nil {
		return nil, out, err
	}
	var ofSpecs admit.Warnings
	for _, c := range admitted.Changes {
		name := c.Next.Annotations.Name
		if err := h.Writer.Prepare(c.Next, cmp.Or(c.Current, &api.Service{}), auth[name], ""); err != nil {
			return nil, out, fmt.Errorf("service %s: %w", name, err)
		}
		ofSpecs = append(ofSpecs, c.Warnings...)
	}
	out = satl.StackWarnings{Warnings: []string{}, Descriptions: admitted.Descriptions()}
	addWarnings(&out, slices.Concat(admitted.Effects(), h.replacedSourceWarnings(admitted.Changes), ofSpecs))
	return admitted, out, nil
}

// addWarnings adds warnings to a response, as lines and as data.
func addWarnings(out *satl.StackWarnings, more admit.Warnings) {
	out.Warnings = append(out.Warnings, more.Lines()...)
	out.WarningDetails = append(out.WarningDetails, more...)
}

// recreateDeleted serves satl.DeployStack.Missing, and returns a warning for each directory that it creates.
func (h *Handler) recreateDeleted(ctx context.Context, missing []string) (warnings admit.Warnings, _ error) {
	if len(missing) == 0 {
		return nil, nil
	}
	created, err := h.Cluster.RecreateDeleted(ctx, missing)
	for _, dir := range created {
		text := fmt.Sprintf("directory %s was deleted, and is created again without its files: a task that keeps running sees it after a restart", dir)
		warnings = append(warnings, admit.Say(satl.WarningLoss, "", text)...)
	}
	return warnings, err
}

// declaredSpecs returns the specs of a request and their registry credentials by name, if it is consistent.
func declaredSpecs(stack string, in satl.DeployStack) (specs []swarm.ServiceSpec, auth map[string]string, _ error) {
	if err := limits.ObjectSpec.Check("the names of later services", int64(len(strings.Join(in.Later, " ")))); err != nil {
		return nil, nil, err
	}
	if len(in.File) > longestPath {
		return nil, nil, fault.Invalid("the path of the Compose file has more than %d bytes", longestPath)
	}
	names := slices.Concat(in.Remove, in.Later)
	auth = map[string]string{}
	for _, s := range in.Services {
		if s.Spec.Labels[dockerlabel.Stack] != stack {
			return nil, nil, fault.Invalid("service %s must have the label %s=%s", s.Spec.Name, dockerlabel.Stack, stack)
		}
		if _, err := registry.DecodeAuthConfig(s.RegistryAuth); err != nil {
			return nil, nil, fault.Invalid("service %s: invalid RegistryAuth: %v", s.Spec.Name, err)
		}
		auth[s.Spec.Name] = s.RegistryAuth
		specs, names = append(specs, s.Spec), append(names, s.Spec.Name)
	}
	seen := map[string]bool{}
	for _, name := range names {
		if seen[strings.ToLower(name)] {
			return nil, nil, fault.Invalid("service %s is named twice in the deploy", name)
		}
		seen[strings.ToLower(name)] = true
	}
	return specs, auth, nil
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
