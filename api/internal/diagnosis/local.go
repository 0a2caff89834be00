// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/api/satl"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/route"
	"satld/internal/model/stacks"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// Stranded reports whether this node has neither a leader nor a store that it can read. Only Local then has a status.
func (x Examiner) Stranded(ctx context.Context) bool {
	m := x.Cluster
	if !m.Active() || m.Locked() {
		return false
	}
	_, overdue := m.Heard()
	return overdue && (!m.Manager() || access.Gate{Cluster: m}.Loaded(ctx) != nil) // does not wait
}

// leader returns the leader's ID, or "". After a time without one, it must answer: raft also believes the
// late messages of a manager that no longer leads.
func (x Examiner) leader(ctx context.Context) string {
	id := x.Cluster.LeaderID()
	if id == "" {
		return id
	}
	ctx, cancel := context.WithTimeout(ctx, 3*askTimeout) // it may have to connect first
	defer cancel()
	if _, overdue := x.Cluster.Heard(); overdue && !loop.Until(ctx, askTimeout/10, func() bool { return x.Cluster.CaughtUp(ctx) }) {
		return ""
	}
	return x.Cluster.LeaderID()
}

// heard returns when this node last heard from a leader, or now if that is not known.
func (x Examiner) heard(now time.Time) time.Time {
	at, _ := x.Cluster.Heard()
	return cmp.Or(at, now)
}

// Local returns the status of this node's own tasks, of the services with the given names or IDs, or of all. host
// is the node's name.
func (x Examiner) Local(ctx context.Context, host string, evidence func(context.Context, []string) map[string]healthcheck.Evidence, names ...string) (satl.Status, error) {
	now, id := time.Now(), x.Cluster.NodeID()
	s := satl.Status{At: now, Node: host, Leaderless: x.heard(now), Local: true, Services: []satl.Diagnosis{}}
	s.Problems = []string{fmt.Sprintf("this node has had no leader for at least %v: it restarts its own tasks, and knows only these. A manager has the rest",
		now.Sub(s.Leaderless).Round(time.Second))}
	if causes := x.Cluster.Problems(); len(causes) > 0 {
		s.Problems = causes
	}
	node := &api.Node{ID: id, Description: &api.NodeDescription{Hostname: host}, Status: api.NodeStatus{State: api.NodeStatus_READY}}
	inputs := localInputs(x.Containers.List(), node, s.Leaderless, now)
	for _, name := range names {
		if !slices.ContainsFunc(inputs, func(in Input) bool { return in.named(name) }) {
			return s, fault.Unavailable("service %s has no task on this node, which has no leader: ask a manager", name)
		}
	}
	inputs = slices.DeleteFunc(inputs, func(in Input) bool { return len(names) > 0 && !slices.ContainsFunc(names, in.named) })
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, in := range inputs {
		var ids []string
		for _, t := range Suspects(in) {
			ids = append(ids, t.ID)
		}
		in.Evidence = evidence(ctx, ids)
		s.Services = append(s.Services, Of(in))
	}
	slices.SortFunc(s.Services, worstFirst)
	if s.Nodes = nodeStatuses(map[string]*api.Node{id: node}, inputs, ""); x.Cluster.Manager() {
		s.Nodes[0].Role = swarm.NodeRoleManager
	}
	return s, nil
}

func (in *Input) named(name string) bool {
	return name != "" && slices.Contains([]string{in.Service.ID, in.Service.Spec.Annotations.Name, stacks.Of(&in.Service.Spec)}, name)
}

// localInputs returns a service for each one that has containers on a node, with these as all its replicas. Those
// that ended before the leader was lost have had their successors.
func localInputs(containers []executor.Snapshot, node *api.Node, lost, now time.Time) []Input {
	services, slots := map[string]Input{}, map[[2]string]bool{}
	for _, c := range containers {
		wanted := c.State.Live() && !c.Stopping || c.State == executor.Restarting || c.Condition.Holds&condition.Stopped != 0 || c.Finished.After(lost)
		stoppedOnPurpose := c.Condition.Suspended && c.Condition.Holds&condition.Stopped != 0
		if c.TaskID == "" || c.NodeID != node.ID || !wanted || stoppedOnPurpose {
			continue
		}
		t := taskOf(c)
		in, ok := services[c.ServiceID]
		if !ok {
			in = Input{Now: now, local: true, ServiceView: objects.ServiceView{Nodes: map[string]*api.Node{node.ID: node}, Service: &api.Service{
				ID: c.ServiceID, Meta: t.Meta, SpecVersion: t.SpecVersion,
				Spec: api.ServiceSpec{Annotations: t.ServiceAnnotations, Task: t.Spec, Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{}}},
			}}}
		}
		if key := [2]string{c.ServiceID, objects.SlotKey(t)}; !slots[key] {
			slots[key] = true
			in.Service.Spec.GetReplicated().Replicas++
		}
		in.Tasks = append(in.Tasks, t)
		services[c.ServiceID] = in
	}
	return slices.Collect(maps.Values(services))
}

// taskOf returns as much of a container's task as a diagnosis needs.
func taskOf(c executor.Snapshot) *api.Task {
	spec := &api.ContainerSpec{Image: c.Image, Labels: c.Config.Labels, CapabilityAdd: c.HostConfig.CapAdd, Mounts: traits.Mounts(c.HostConfig.Mounts)}
	if h := c.Config.Healthcheck; h != nil {
		spec.Healthcheck = &api.HealthConfig{Test: h.Test}
	}
	if c.Settings != nil && !c.Condition.Passed() { // the spec lacks the times of its probe
		c.Condition.StartLimit = healthcheck.WorstStart(*c.Settings)
	}
	created := ptypes.MustTimestampProto(c.Created)
	t := &api.Task{
		ID: c.TaskID, ServiceID: c.ServiceID, NodeID: c.NodeID, Slot: c.Slot, ServiceAnnotations: api.Annotations{Name: c.ServiceName},
		Meta: api.Meta{CreatedAt: created, UpdatedAt: created}, SpecVersion: &api.Version{}, DesiredState: api.TaskStateRunning, Status: c.TaskStatus(),
		Spec:     api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: spec}, Resources: &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: c.HostConfig.Memory}}},
		Endpoint: &api.Endpoint{Spec: &api.EndpointSpec{}},
	}
	t.Annotations.Labels = map[string]string{replica.LabelVolumes: replica.Volumes(c.Unnamed).String()}
	for _, p := range c.Ports {
		if p.Proto == "tcp" {
			t.Endpoint.Ports = append(t.Endpoint.Ports, &api.PortConfig{PublishedPort: uint32(p.Published), TargetPort: uint32(p.Target)})
		}
	}
	t.Endpoint.Spec.Ports = t.Endpoint.Ports
	if c.RouteHost != "" { // its probe may have no other port
		t.ServiceAnnotations.Labels = map[string]string{route.Label: c.RouteHost}
	}
	if c.Condition.Stop == condition.Ended { // so exit code 0 is no failure
		t.Spec.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
	}
	if t.Status.Timestamp == nil {
		t.Status.Timestamp = ptypes.MustTimestampProto(c.Started)
	}
	return t
}
