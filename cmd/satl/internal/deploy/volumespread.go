// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"

	"satld/api/satl"
	"satld/internal/model/facts"
	"satld/internal/model/volumeapi"
)

// checkOnEachNode returns an error if a task could start on a node that lacks an external volume. It would create an
// empty one there, even if the volume of the other nodes is on a file server.
func (c volumeCheck) checkOnEachNode(ctx context.Context, use volumeUse) error {
	if len(use.spreading) == 0 {
		return nil
	}
	volumes, err := c.list()
	if err != nil {
		return err
	}
	nodes, err := c.daemon.NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return fmt.Errorf("list nodes: %w", err)
	}
	copies := slices.DeleteFunc(slices.Clone(volumes), func(v satl.Volume) bool { return !use.matches(v) })
	for _, spec := range use.spreading {
		if copiesFor(spec, use.source) <= uint64(len(copies)) {
			continue // each replica goes to a node that has one
		}
		var lacking []string
		for _, n := range nodes {
			has := slices.ContainsFunc(copies, func(v satl.Volume) bool { return v.NodeID == n.ID })
			if !has && takesTask(n, constraintsOf(spec)) {
				lacking = append(lacking, n.Description.Hostname)
			}
		}
		if len(lacking) == 0 {
			continue
		}
		steps := "Create or import the volume there, or give the service a constraint. "
		if spec.Mode.Replicated != nil {
			steps += "To let its replicas share one volume, give it the label " + volumeapi.LabelShared + "=true. "
		}
		return fmt.Errorf("volumes.%s: service %s would get an empty volume on %s, because the external volume %s is not there\n%s",
			use.key, spec.Name, strings.Join(lacking, ", "), use.source, steps+"To begin with an empty volume on each node, remove 'external: true'.")
	}
	return nil
}

// copiesFor returns on how many nodes the tasks of a service can use a volume of one name.
func copiesFor(spec swarm.ServiceSpec, source string) uint64 {
	if spec.Mode.Global != nil || spec.Mode.GlobalJob != nil {
		return math.MaxUint64
	}
	r := spec.Mode.Replicated
	if r == nil || r.Replicas == nil || spec.Labels[volumeapi.LabelShared] == "true" || volumeapi.IsTemplate(source) {
		return 1
	}
	return *r.Replicas
}

// spreadsVolume reports whether a deploy may bring the mount of a volume to further nodes than the one that has it.
func (s *Service) spreadsVolume(name, source string) bool {
	wanted := copiesFor(s.declared, source)
	if wanted < 2 {
		return false
	}
	if s.Before == nil || mountOf(s.Before.Spec, name) == nil || facts.OfRequest(&s.Before.Spec).Stopped {
		return true
	}
	return wanted > copiesFor(s.Before.Spec, source) || !slices.Equal(constraintsOf(s.Before.Spec), constraintsOf(s.declared))
}

func constraintsOf(spec swarm.ServiceSpec) []string {
	if p := spec.TaskTemplate.Placement; p != nil {
		return p.Constraints
	}
	return nil
}

// takesTask reports whether a node can get a task now.
func takesTask(n swarm.Node, constraints []string) bool {
	if n.Status.State != swarm.NodeStateReady || n.Spec.Availability != swarm.NodeAvailabilityActive {
		return false
	}
	parsed, err := constraint.Parse(constraints)
	if err != nil {
		return false // the daemon reports it
	}
	d := n.Description
	return constraint.NodeMatches(parsed, &api.Node{
		ID: n.ID, Role: api.NodeRole(api.NodeRole_value[strings.ToUpper(string(n.Spec.Role))]), Status: api.NodeStatus{Addr: n.Status.Addr},
		Spec: api.NodeSpec{Annotations: api.Annotations{Labels: n.Spec.Labels}},
		Description: &api.NodeDescription{
			Hostname: d.Hostname, Platform: &api.Platform{OS: d.Platform.OS, Architecture: d.Platform.Architecture},
			Engine: &api.EngineDescription{Labels: d.Engine.Labels},
		},
	})
}
