// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"cmp"
	"slices"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/replica"
)

// Labels that Describe reads.
const (
	// LabelBindPlacement is the service label that lets tasks leave the directories that they mount. Its only
	// value is volumeapi.PlaceAnywhere.
	LabelBindPlacement = "satl.bind.placement"
	// LabelCanaries is how many new tasks start beside old ones before the update holds: a number, or "all".
	LabelCanaries = "satl.update.canaries"
	// LabelDirectory is the task label that names a directory or file with data that keeps the task on its node.
	LabelDirectory = "satl.bind.data"
)

// Spec is what Describe reads of a spec, which clients, the store and nodes each have in another form.
type Spec struct {
	Labels          map[string]string
	ContainerLabels map[string]string
	Mounts          []api.Mount
	Restart         *api.RestartPolicy
	Publishes       bool
	HostPort        uint32 // the first fixed port of mode host
	FixedAddress    string // the first
	PerNode         uint64 // the limit of replicas
	JobMode         bool
	Global          bool
	Several         bool  // it is global, or has more than one replica
	StartFirst      *bool // in updates; nil if that is unknown
	UpdateSettings  bool  // it has any; the store cannot tell whether they name the order
}

// Seen is what a spec does not say. The zero value is that of a service that has not run.
type Seen struct {
	Home         string   // the source of a bind mount whose data only the task's node has
	Files        []string // sources that are no directories
	Unnamed      replica.Volumes
	ImageVolumes []string // their targets
	HostNetwork  bool
	Completed    bool // a task has exited with 0, and is not known to be a server
	NoListener   bool // see condition.NoListener
}

// OfTask describes a task by its own copy of the spec.
func OfTask(t *api.Task) Description {
	spec := FromTemplate(&t.Spec)
	spec.Labels, spec.JobMode = t.ServiceAnnotations.Labels, t.JobIteration != nil
	spec.Global = t.Slot == 0
	if t.Endpoint != nil {
		spec.HostPort = hostPort(t.Endpoint.Ports)
	}
	return Describe(spec, SeenBy(t))
}

// OfService describes a stored service. tasks are those whose findings count. condition.Describe adds what their status says.
func OfService(s *api.ServiceSpec, tasks ...*api.Task) Description {
	return Describe(FromStore(s), SeenBy(tasks...))
}

// OfRequest describes a spec of Docker's API that has not run.
func OfRequest(s *swarm.ServiceSpec) Description { return Describe(FromRequest(s), Seen{}) }

// SeenBy returns what the leader has recorded on tasks. Of differing findings, the first counts.
func SeenBy(tasks ...*api.Task) (seen Seen) {
	for _, t := range tasks {
		seen.Home = cmp.Or(seen.Home, t.Annotations.Labels[LabelDirectory])
		if seen.Unnamed == nil {
			seen.Unnamed = replica.VolumesOf(t)
		}
		onHost := slices.ContainsFunc(t.Networks, func(a *api.NetworkAttachment) bool { return a.Network != nil && IsHostNetwork(a.Network) })
		seen.HostNetwork = seen.HostNetwork || onHost
		seen.Completed = seen.Completed || t.Status.State == api.TaskStateCompleted && !facts.Lasted(t)
	}
	return seen
}

// Current returns the tasks whose findings describe a service now: those that should run, or have completed.
func Current(tasks []*api.Task) []*api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool {
		return t.DesiredState > api.TaskStateCompleted && t.Status.State != api.TaskStateCompleted
	})
}

// FromTemplate reads the part of a spec that each task has.
func FromTemplate(t *api.TaskSpec) Spec {
	spec := Spec{Restart: t.Restart, FixedAddress: fixedaddr.First(t.Networks)}
	if c := t.GetContainer(); c != nil {
		spec.ContainerLabels, spec.Mounts = c.Labels, c.Mounts
	}
	if t.Placement != nil {
		spec.PerNode = t.Placement.MaxReplicas
	}
	return spec
}

// FromStore reads a stored spec.
func FromStore(s *api.ServiceSpec) Spec {
	spec := FromTemplate(&s.Task)
	spec.Labels = s.Annotations.Labels
	spec.JobMode = hasJobMode(s)
	spec.Global = s.GetGlobal() != nil
	spec.Several = spec.Global || s.GetReplicated() != nil && s.GetReplicated().Replicas > 1
	spec.UpdateSettings = s.Update != nil
	spec.StartFirst = new(s.Update != nil && s.Update.Order == api.UpdateConfig_START_FIRST)
	if s.Endpoint != nil {
		spec.Publishes, spec.HostPort = len(s.Endpoint.Ports) > 0, hostPort(s.Endpoint.Ports)
	}
	return spec
}

func hostPort(ports []*api.PortConfig) uint32 {
	for _, p := range ports {
		if p.PublishMode == api.PublishModeHost && p.PublishedPort != 0 {
			return p.PublishedPort
		}
	}
	return 0
}

// FromRequest reads a spec of Docker's API, which need not be valid.
func FromRequest(s *swarm.ServiceSpec) Spec {
	spec := lifetimeInput(s)
	spec.Global, spec.Several = s.Mode.Global != nil, s.Mode.Global != nil
	spec.UpdateSettings = s.UpdateConfig != nil
	spec.StartFirst = new(s.UpdateConfig != nil && s.UpdateConfig.Order == swarm.UpdateOrderStartFirst)
	if r := s.Mode.Replicated; r != nil && r.Replicas != nil {
		spec.Several = *r.Replicas > 1
	}
	if c := s.TaskTemplate.ContainerSpec; c != nil {
		spec.ContainerLabels, spec.Mounts = c.Labels, Mounts(c.Mounts)
	}
	if p := s.TaskTemplate.Placement; p != nil {
		spec.PerNode = p.MaxReplicas
	}
	for _, n := range s.TaskTemplate.Networks {
		spec.FixedAddress = cmp.Or(spec.FixedAddress, fixedaddr.Of(n.DriverOpts).Name())
	}
	if s.EndpointSpec != nil {
		spec.Publishes = len(s.EndpointSpec.Ports) > 0
		for _, p := range s.EndpointSpec.Ports {
			if p.PublishMode == swarm.PortConfigPublishModeHost {
				spec.HostPort = cmp.Or(spec.HostPort, p.PublishedPort)
			}
		}
	}
	return spec
}

// lifetimeInput is the part of FromRequest that lifetimeOf reads.
func lifetimeInput(s *swarm.ServiceSpec) Spec {
	spec := Spec{Labels: s.Labels, JobMode: s.Mode.ReplicatedJob != nil || s.Mode.GlobalJob != nil}
	if p := s.TaskTemplate.RestartPolicy; p != nil {
		spec.Restart = restartPolicies[p.Condition]
	}
	return spec
}

var restartPolicies = map[swarm.RestartPolicyCondition]*api.RestartPolicy{
	swarm.RestartPolicyConditionNone:      {Condition: api.RestartOnNone},
	swarm.RestartPolicyConditionOnFailure: {Condition: api.RestartOnFailure},
}

// Mounts converts as much of Docker's mounts as Describe reads.
func Mounts(all []mount.Mount) (out []api.Mount) {
	for _, m := range all {
		converted := api.Mount{Type: api.MountTypeTmpfs, Source: m.Source, Target: m.Target, ReadOnly: m.ReadOnly}
		switch m.Type {
		case mount.TypeBind:
			converted.Type = api.MountTypeBind
		case mount.TypeVolume:
			converted.Type = api.MountTypeVolume
		}
		if o := m.VolumeOptions; o != nil {
			converted.VolumeOptions = &api.Mount_VolumeOptions{Labels: o.Labels, Subpath: o.Subpath}
			if o.DriverConfig != nil {
				converted.VolumeOptions.DriverConfig = &api.Driver{Options: o.DriverConfig.Options}
			}
		}
		out = append(out, converted)
	}
	return out
}

// IsHostNetwork reports whether a network represents the host's own network stack.
func IsHostNetwork(n *api.Network) bool {
	return n.Spec.DriverConfig != nil && n.Spec.DriverConfig.Name == "host" ||
		n.DriverState != nil && n.DriverState.Name == "host"
}
