// SPDX-License-Identifier: BSD-2-Clause

// Package specs reads the specs of services, and compares them with those of tasks.
package specs

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// LabelRebalance is the service label that lets tasks move to nodes with fewer tasks: "true".
const LabelRebalance = "satl.rebalance"

// PerNode reports whether the slots of a service or job are its nodes.
func PerNode(s *api.Service) bool { return swarm.IsGlobalService(s) || swarm.IsGlobalJob(s) }

// Managed reports whether a service has replicas and rollouts, as opposed to the runs of a job.
func Managed(s *api.Service) bool { return swarm.IsGlobalService(s) || swarm.IsReplicatedService(s) }

// Stacked reports whether a service belongs to a stack.
func Stacked(s *api.Service) bool { return s.Spec.Annotations.Labels[swarmspec.LabelStack] != "" }

// InStack returns the full name of a service that another one with these labels refers to.
// exists reports whether there is a service of that name.
func InStack(labels map[string]string, name string, exists func(string) bool) string {
	return swarmspec.InStack(labels[swarmspec.LabelStack], name, exists)
}

// EndsByDesign reports whether a service is a job, or is used like one. It
// is a forecast for the next task, so it also holds before the first has run, and while one runs.
func EndsByDesign(service *api.Service, tasks []*api.Task) bool {
	if restart.Always(&service.Spec.Task) {
		return false // which spares most services a look at all their tasks
	}
	return traits.OfService(&service.Spec, tasks...).RunsOnce()
}

// MayMigrate reports whether a spec has the settings that all releases of `satl compose` give a migration. A server may have them too.
func MayMigrate(spec *api.ServiceSpec) bool {
	continues := spec.Update != nil && spec.Update.FailureAction == api.UpdateConfig_CONTINUE
	return continues && spec.GetReplicated() != nil && !restart.Always(&spec.Task)
}

// Rebalances reports whether a service's tasks may move to other nodes.
func Rebalances(s *api.Service) bool {
	return s != nil && s.Spec.GetReplicated() != nil && s.Spec.Annotations.Labels[LabelRebalance] == "true"
}

// WantsCanaries reports whether the updates of a service begin with canaries.
func WantsCanaries(spec *api.ServiceSpec) bool {
	config, _ := swarmspec.CanariesOf(spec.Annotations.Labels) // the API refuses invalid labels
	return config.Count > 0
}

// Allows reports whether the constraints of a placement, which may be nil, allow a node.
func Allows(p *api.Placement, n *api.Node) bool {
	if p == nil || len(p.Constraints) == 0 {
		return true
	}
	// The API refuses constraints that cannot be parsed.
	constraints, err := constraint.Parse(p.Constraints)
	return err != nil || constraint.NodeMatches(constraints, n)
}

// SameImage reports whether two specs run the same image.
func SameImage(a, b *api.TaskSpec) bool {
	x, y := a.GetContainer(), b.GetContainer()
	return x != nil && y != nil && x.Image == y.Image
}

// SameVersion reports whether two versions are known and equal.
func SameVersion(a, b *api.Version) bool {
	return a != nil && b != nil && *a == *b
}

// Fallback returns the spec of the stable revision or, if none has completed, the previous one.
func Fallback(s *api.Service, h revision.History) (*api.ServiceSpec, *api.Version) {
	switch stable := h.Stable(); stable {
	case nil:
		return s.PreviousSpec, s.PreviousSpecVersion
	case h.Current():
		return nil, nil
	default:
		return stable.Spec, stable.Version
	}
}
