// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/swarm"
)

// version is a version of a secret or config.
type version struct {
	swarm.Secret
	kind kind
}

// RemoveUnused removes the versions of secrets and configs that nothing needs any more. It only warns of
// errors: the next deploy tries again.
func (p *Plan) RemoveUnused(ctx context.Context) {
	unused, err := p.unusedVersions(ctx)
	if err != nil {
		p.daemon.warn("cannot find the unused versions of secrets and configs: %v", err)
	}
	for _, v := range unused {
		switch err := v.kind.remove(ctx, v.ID); {
		case err == nil:
			p.daemon.say("Removed unused %s %s", v.kind.name, v.Spec.Name)
		case errdefs.IsNotFound(err), errdefs.IsInvalidArgument(err), errdefs.IsConflict(err): // it is gone, or a task still has it
		default:
			p.daemon.warn("cannot remove unused %s %s: %v", v.kind.name, v.Spec.Name, err)
		}
	}
}

// unusedVersions returns the stack's versions that neither its file, a kept release nor a kept revision of any service names.
func (p *Plan) unusedVersions(ctx context.Context) (unused []version, _ error) {
	for _, fs := range p.files() {
		all, err := fs.list(ctx, Filter(p.name))
		if err != nil {
			return nil, err
		}
		for _, o := range all {
			if fs.replaced(o) {
				unused = append(unused, version{o, fs.kind})
			}
		}
	}
	keep := func(ids []string) {
		unused = slices.DeleteFunc(unused, func(v version) bool { return slices.Contains(ids, v.ID) })
	}
	if len(unused) == 0 {
		return nil, nil
	}
	releases, err := p.daemon.Releases(ctx, p.name) // they also have the services that were removed
	if err != nil && !errdefs.IsNotFound(err) {
		return nil, err
	}
	for _, r := range releases {
		for _, s := range r.Services {
			keep(append(s.SecretIDs, s.ConfigIDs...))
		}
	}
	// The stack's own services come first: most deploys need not ask any other.
	asked := map[string]bool{}
	for _, which := range []swarm.ServiceListOptions{{Filters: Filter(p.name)}, {}} {
		if len(unused) == 0 {
			break
		}
		services, err := p.daemon.ServiceList(ctx, which)
		if err != nil {
			return nil, err
		}
		for _, s := range services {
			keep(append(fileIDs(&s.Spec), fileIDs(s.PreviousSpec)...))
			if asked[s.ID] || len(unused) == 0 {
				continue
			}
			asked[s.ID] = true
			revisions, err := p.daemon.Revisions(ctx, s.ID)
			if err != nil && !errdefs.IsNotFound(err) {
				return nil, err
			}
			for _, r := range revisions {
				keep(append(r.SecretIDs, r.ConfigIDs...))
			}
		}
	}
	return unused, nil
}

// replaced reports whether the stack's file no longer needs a version.
func (fs *files) replaced(o swarm.Secret) bool {
	f := fs.named(declaredName(o))
	if f == nil {
		return number(o) > 1 // as in Docker, a first version outlives its declaration
	}
	// A later version is from another deploy, which may not have written its services yet.
	return o.ID != f.version.ID && slices.ContainsFunc(f.earlier, func(e swarm.Secret) bool { return e.ID == o.ID })
}

// fileIDs returns the IDs of the secrets and configs of a spec, which may be nil.
func fileIDs(spec *swarm.ServiceSpec) (ids []string) {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	for _, r := range spec.TaskTemplate.ContainerSpec.Secrets {
		ids = append(ids, r.SecretID)
	}
	for _, r := range spec.TaskTemplate.ContainerSpec.Configs {
		ids = append(ids, r.ConfigID)
	}
	return ids
}
