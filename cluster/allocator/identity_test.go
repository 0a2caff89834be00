// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"net/netip"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/network"
	"satld/swarmspec"
)

func TestAddressesOfMembers(t *testing.T) {
	data := []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
	for name, c := range map[string]struct {
		container        api.ContainerSpec
		replicas         uint64
		named            string
		bySlot, distinct bool
	}{
		"a fixed host name":         {container: api.ContainerSpec{Hostname: "web"}, replicas: 3},
		"a host name for each slot": {container: api.ContainerSpec{Hostname: "mq{{.Task.Slot}}"}, replicas: 3, bySlot: true},
		"one replica":               {container: api.ContainerSpec{Mounts: data}, replicas: 1, named: "true"},
		"members":                   {container: api.ContainerSpec{Mounts: data}, replicas: 3, bySlot: true},
		"members with a virtual IP": {container: api.ContainerSpec{Mounts: data}, replicas: 3, named: "true", bySlot: true, distinct: true},
	} {
		got := Claimant(&api.Service{Spec: api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{swarmspec.LabelNameVIP: c.named}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &c.container}, Placement: &api.Placement{MaxReplicas: 1}},
		}}, nil, nil)
		if got.BySlot != c.bySlot || got.Distinct != c.distinct {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

// database returns a service with one replica, a volume and a name that resolves to its virtual IP.
func database() *api.Service {
	container := &api.ContainerSpec{Image: "db", Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}}
	return &api.Service{ID: "db", Spec: api.ServiceSpec{
		Annotations: api.Annotations{Name: "db", Labels: map[string]string{swarmspec.LabelNameVIP: "true"}},
		Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
		Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}},
	}}
}

func TestWhichReplicasKeepAddresses(t *testing.T) {
	startFirst := &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST}
	ofCompose := func(s *api.ServiceSpec) {
		s.Task.GetContainer().Mounts = nil
		facts.MarkCompose(s.Annotations.Labels)
	}
	for name, c := range map[string]struct {
		change func(*api.ServiceSpec)
		keeps  bool
	}{
		"Compose, no data":      {ofCompose, true},
		"Compose, two replicas": {func(s *api.ServiceSpec) { ofCompose(s); s.GetReplicated().Replicas = 2 }, false},
		"Compose, start-first":  {func(s *api.ServiceSpec) { ofCompose(s); s.Update = startFirst }, false},
		"one replica with data": {func(*api.ServiceSpec) {}, true},
		"members": {func(s *api.ServiceSpec) {
			s.GetReplicated().Replicas, s.Task.Placement = 3, &api.Placement{MaxReplicas: 1}
		}, true},
		"replicas that share a volume":     {func(s *api.ServiceSpec) { s.GetReplicated().Replicas = 3 }, false},
		"no data":                          {func(s *api.ServiceSpec) { s.Task.GetContainer().Mounts = nil }, false},
		"a read-only volume":               {func(s *api.ServiceSpec) { s.Task.GetContainer().Mounts[0].ReadOnly = true }, false},
		"start-first":                      {func(s *api.ServiceSpec) { s.Update = startFirst }, false},
		"start-first rollbacks":            {func(s *api.ServiceSpec) { s.Rollback = startFirst }, false},
		"one replica without a virtual IP": {func(s *api.ServiceSpec) { s.Annotations.Labels = nil }, true},
		"members that stand in for each other": {func(s *api.ServiceSpec) {
			s.Annotations.Labels, s.GetReplicated().Replicas, s.Task.Placement = nil, 3, &api.Placement{MaxReplicas: 1}
		}, false},
		"members that do not": {func(s *api.ServiceSpec) {
			s.Annotations.Labels, s.GetReplicated().Replicas, s.Task.GetContainer().Mounts[0].Source = nil, 3, "data{{.Task.Slot}}"
		}, true},
	} {
		s := database()
		c.change(&s.Spec)
		if got := Claimant(s, nil, nil).KeepsAddresses; got != c.keeps {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestAddressFromANameLeadsToTheSuccessor(t *testing.T) {
	s := database()
	s.Spec.Annotations.Labels[healthcheck.LabelNotReady] = "true"
	if !Claimant(s, nil, nil).Distinct {
		t.Error("a task stands in for another, although clients have the virtual IP")
	}
	s.Spec.Annotations.Labels[policy.LabelDerived] = "dns-vip"
	if Claimant(s, nil, nil).Distinct {
		t.Error("the address that the name resolves to would end with its task")
	}
}

func TestSuccessorInheritsAddress(t *testing.T) {
	n, now := overlay("net", "10.1.1.0/24"), time.Unix(1e9, 0)
	last, earlier := netip.MustParsePrefix("10.1.1.7/24"), netip.MustParseAddr("10.1.1.9")
	owner := network.Owner{ServiceID: "db", Slot: "1"}
	for name, c := range map[string]struct {
		old      api.TaskState
		node     string // of the successor
		slot     uint64
		inherits bool
	}{
		"an update":                             {api.TaskStateRunning, "n1", 1, true},
		"a crash":                               {api.TaskStateFailed, "n1", 1, true},
		"a moved volume":                        {api.TaskStateShutdown, "n2", 1, true},
		"the old task may run on a lost node":   {api.TaskStateRunning, "n2", 1, false},
		"the same without a place for the next": {api.TaskStateRunning, "", 1, false},
		"another slot":                          {api.TaskStateFailed, "n1", 2, false},
	} {
		old := &api.Task{
			ServiceID: "db", Slot: 1, NodeID: "n1", Status: api.TaskStatus{State: c.old},
			Networks: []*api.NetworkAttachment{{Network: n, Addresses: []string{last.String()}}},
		}
		claim := network.Claim{NetworkID: n.ID, Owner: owner}
		if c.old > api.TaskStateRunning {
			claim.Ended, claim.Since = true, now
		}
		pool := newAddressPool(n, last.Masked(), nil, []*api.Task{old})
		pool.respect(network.Claims{last.Addr(): claim, earlier: {NetworkID: n.ID, Owner: owner, Ended: true, Since: now.Add(-time.Hour)}}, now)
		next := &api.Task{ServiceID: "db", Slot: c.slot, DesiredState: api.TaskStateRunning}
		if c.old == api.TaskStateRunning {
			if got, ok := pool.inherit(next, c.node); ok {
				t.Errorf("%s: a task that starts at once gets %s", name, got)
			}
		}
		// A successor is removed when the old task's node returns.
		next.DesiredState = api.TaskStateRemove
		if !takeTurns(old, next) {
			t.Errorf("%s: a cancelled task would get another address", name)
		}
		next.DesiredState = api.TaskStateReady
		next.NodeID = c.node
		for _, cause := range []string{"a restart", "an update in the same pass"} {
			if got, ok := pool.inherit(next.Copy(), c.node); ok != c.inherits || ok && got != last {
				t.Errorf("%s, %s: %s, %t", name, cause, got, ok)
			}
		}
	}
}

func TestSuccessorWithoutDataInheritsAddress(t *testing.T) {
	const last = "10.1.1.7/24"
	for name, c := range map[string]struct {
		old               api.TaskState
		desired           api.TaskState // of the successor
		returned, compose bool
		overlaps          bool // by the derived order
		inherits          bool
	}{
		"an update":                     {old: api.TaskStateRunning, desired: api.TaskStateReady, compose: true, inherits: true},
		"a crash":                       {old: api.TaskStateFailed, desired: api.TaskStateReady, compose: true, inherits: true},
		"both run":                      {old: api.TaskStateRunning, desired: api.TaskStateRunning, compose: true},
		"the scheduler has returned it": {old: api.TaskStateRunning, desired: api.TaskStateReady, compose: true, returned: true},
		"a plain service":               {old: api.TaskStateFailed, desired: api.TaskStateReady},
		"a crash with start-first":      {old: api.TaskStateFailed, desired: api.TaskStateReady, compose: true, overlaps: true, inherits: true},
		"an update with start-first":    {old: api.TaskStateRunning, desired: api.TaskStateReady, compose: true, overlaps: true},
	} {
		n, s := overlay("net", "10.1.1.0/24"), database()
		s.Spec.Task.GetContainer().Mounts, s.Spec.Task.Networks = nil, []*api.NetworkAttachmentConfig{{Target: n.ID}}
		if c.compose {
			facts.MarkCompose(s.Spec.Annotations.Labels)
		}
		if c.overlaps {
			s.Spec.Update = &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST}
			s.Spec.Annotations.Labels[policy.LabelDerived] = (policy.UpdateOrder | policy.NameVIP).String()
		}
		old := &api.Task{
			ID: "old", ServiceID: s.ID, Slot: 1, NodeID: "n1", Spec: s.Spec.Task, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: c.old},
			Networks: []*api.NetworkAttachment{{Network: n, Addresses: []string{last}}},
		}
		next := &api.Task{ID: "next", ServiceID: s.ID, Slot: 1, Spec: s.Spec.Task, DesiredState: c.desired}
		if c.returned {
			next.Networks = []*api.NetworkAttachment{{Network: n}}
		}
		services, networks := []*api.Service{s}, []*api.Network{n}
		claims := network.Claims{netip.MustParsePrefix(last).Addr(): {NetworkID: n.ID, Owner: network.Owner{ServiceID: s.ID, Slot: "1"}}}
		plan := planAllocation(allocView{
			services: services, networks: networks, tasks: []*api.Task{next}, bystanders: []*api.Task{old},
			claims: overlayClaims{n.ID: claims}, claimants: claimServices(services, networks, nil),
		}, time.Unix(1e9, 0))
		if plan.err != nil || len(plan.tasks) != 1 || len(plan.tasks[0].Networks[0].Addresses) != 1 {
			t.Fatalf("%s: %v, %v", name, plan.tasks, plan.err)
		}
		if got := plan.tasks[0].Networks[0].Addresses[0]; (got == last) != c.inherits {
			t.Errorf("%s: it gets %s", name, got)
		}
	}
}
