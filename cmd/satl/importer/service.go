// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"fmt"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/constraint"
)

// service returns the step of a service. The steps of what it needs already exist.
func (p *planner) service(service swarm.Service) Step {
	spec := p.src.portable(service)
	step := Step{Kind: Service, Name: spec.Name, Action: Create}
	if i := slices.IndexFunc(p.dst.Services, func(have swarm.Service) bool { return have.Spec.Name == spec.Name }); i >= 0 {
		step.Action = Exists
		if d := p.serviceDifferences(spec, p.dst.portable(p.dst.Services[i])); len(d) > 0 {
			step.Action, step.Reason = Differs, "satld has this service with other settings: "+strings.Join(d, ", ")
		}
		return step
	}
	if job(spec) && !slices.Contains(p.opts.Names, spec.Name) {
		step.Action, step.Reason = Skipped, "it is a job, and would run again; name it to import it"
		return step
	}
	if problems := p.problems(service, spec); len(problems) > 0 {
		step.Action, step.Reason = Blocked, strings.Join(problems, "; ")
		return step
	}
	step.Notes = append(p.notes(service, spec), p.dst.Checks[spec.Name].Warnings...)
	return step
}

func job(spec swarm.ServiceSpec) bool {
	return spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
}

// serviceDifferences returns the settings in which satld's service differs from the source's.
func (p *planner) serviceDifferences(want, have swarm.ServiceSpec) []string {
	w, h := want.TaskTemplate.ContainerSpec, have.TaskTemplate.ContainerSpec
	if w != nil && h != nil && withoutDigest(w.Image) == withoutDigest(h.Image) {
		// satld adds the digest of an image that is in no registry.
		from, to := p.src.Images[w.Image], p.dst.Images[w.Image]
		if w.Image == withoutDigest(w.Image) || !to.InRegistry && from.ID != "" && from.same(to) {
			h.Image = w.Image
		}
	}
	return differences(want, have)
}

// problems returns why a service cannot be created.
func (p *planner) problems(service swarm.Service, spec swarm.ServiceSpec) (problems []string) {
	if err := p.dst.Checks[spec.Name].Err; err != "" {
		problems = append(problems, err)
	}
	if p.opts.Stopped && spec.Mode.Replicated == nil {
		problems = append(problems, "only replicated services can be created without tasks")
	}
	needs := p.needs(service)
	for _, kind := range []Kind{Config, Secret, Network, Volume, Image} {
		for _, name := range needs[kind] {
			step, ok := p.find(kind, name)
			missing := step.Action == Skipped && (kind == Config || kind == Secret || kind == Network)
			if ok && (step.Failed() || missing) {
				problems = append(problems, fmt.Sprintf("needs %s %s", kind, name))
			}
		}
	}
	if used := publishedPorts(spec); len(used) > 0 && running(service.Spec) && p.sameMachine() && !p.opts.Stopped && !p.canStop(spec) {
		problems = append(problems, fmt.Sprintf("port %s is in use by this service on the source, which is the same machine; "+
			"use --stop-source to stop it there, or --stopped to start it later", strings.Join(used, ", ")))
	}
	if at := spec.TaskTemplate.Placement; at != nil && !p.placeable(at.Constraints) && running(service.Spec) && p.canStop(spec) && !p.opts.Stopped {
		problems = append(problems, "it would run nowhere, because no node of satld matches its constraints ("+strings.Join(at.Constraints, ", ")+"); "+
			"add such a node or label, or use --stopped to change them before you start it")
	}
	return problems
}

// canStop reports whether the import stops a service on the source.
func (p *planner) canStop(spec swarm.ServiceSpec) bool {
	return p.opts.StopSource && spec.Mode.Replicated != nil
}

// running reports whether a service of the source should have tasks.
func running(spec swarm.ServiceSpec) bool {
	r := spec.Mode.Replicated
	return r == nil || r.Replicas == nil || *r.Replicas > 0
}

func publishedPorts(spec swarm.ServiceSpec) (ports []string) {
	if spec.EndpointSpec == nil {
		return nil
	}
	for _, port := range spec.EndpointSpec.Ports {
		if port.PublishedPort != 0 {
			ports = append(ports, fmt.Sprint(port.PublishedPort))
		}
	}
	return ports
}

// sameMachine reports whether both daemons seem to run on one machine. SatL does not report its kernel.
func (p *planner) sameMachine() bool {
	a, b := p.src.Info, p.dst.Info
	return a.Name == b.Name && (p.src.SatL || a.KernelVersion == b.KernelVersion) && a.NCPU == b.NCPU && a.MemTotal == b.MemTotal
}

// notes returns what will be different for a service on satld, besides the warnings of satld itself.
func (p *planner) notes(service swarm.Service, spec swarm.ServiceSpec) (notes []string) {
	c := spec.TaskTemplate.ContainerSpec
	if h := p.src.Images[c.Image]; c.Healthcheck == nil && h.Config != nil && h.Config.Healthcheck != nil && len(h.Config.Healthcheck.Test) > 0 && h.Config.Healthcheck.Test[0] != "NONE" {
		notes = append(notes, "its image has a HEALTHCHECK, which satld does not use for services: set it in the service")
	}
	for _, m := range c.Mounts {
		if m.Type == mount.TypeBind && !p.sameMachine() {
			notes = append(notes, "needs "+m.Source+" of the host, which is not copied")
		}
	}
	if placement := spec.TaskTemplate.Placement; placement != nil && !p.placeable(placement.Constraints) {
		notes = append(notes, "no node of satld matches its constraints ("+strings.Join(placement.Constraints, ", ")+"): its tasks stay pending")
	}
	for _, host := range p.src.Elsewhere[service.ID] {
		if slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool { return m.Type == mount.TypeVolume && m.Source != "" }) {
			notes = append(notes, "its volumes on node "+host+" are not copied, because the source's API only reaches those of the node that it is on")
		}
	}
	if p.opts.StopSource && !p.canStop(spec) && running(service.Spec) {
		notes = append(notes, "keeps running on the source, because it cannot be scaled to 0")
	}
	return notes
}

// placeable reports whether a node of satld matches all constraints.
func (p *planner) placeable(constraints []string) bool {
	parsed, err := constraint.Parse(constraints)
	if err != nil {
		return true // satld's own check has the error
	}
	return slices.ContainsFunc(p.dst.Nodes, func(n swarm.Node) bool { return constraint.NodeMatches(parsed, storeNode(n)) })
}

// storeNode returns the parts of a node that constraints refer to in SwarmKit's form.
func storeNode(n swarm.Node) *api.Node {
	node := &api.Node{
		ID: n.ID, Spec: api.NodeSpec{Annotations: api.Annotations{Labels: n.Spec.Labels}}, Status: api.NodeStatus{Addr: n.Status.Addr},
		Description: &api.NodeDescription{
			Hostname: n.Description.Hostname, Engine: &api.EngineDescription{Labels: n.Description.Engine.Labels},
			Platform: &api.Platform{OS: n.Description.Platform.OS, Architecture: n.Description.Platform.Architecture},
		},
	}
	if n.Spec.Role == swarm.NodeRoleManager {
		node.Role = api.NodeRoleManager
	}
	return node
}
