// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"reflect"
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/genericresource"
)

func specWithLists() *api.ServiceSpec {
	two := func() []string { return []string{"b", "a"} }
	spread := func(by string) *api.PlacementPreference {
		return &api.PlacementPreference{Preference: &api.PlacementPreference_Spread{Spread: &api.SpreadOver{SpreadDescriptor: by}}}
	}
	file := &api.FileTarget{Name: "file", Mode: 0o400}
	return &api.ServiceSpec{
		Endpoint: &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80}, {TargetPort: 443}, {TargetPort: 25}}},
		Task: api.TaskSpec{
			Networks: []*api.NetworkAttachmentConfig{{Target: "b", Aliases: two()}, {Target: "a"}},
			Placement: &api.Placement{
				Constraints: two(), Platforms: []*api.Platform{{OS: "linux"}, {OS: "freebsd"}},
				Preferences: []*api.PlacementPreference{spread("zone"), spread("rack")},
			},
			Resources: &api.ResourceRequirements{Reservations: &api.Resources{Generic: genericresource.NewSet("gpu", two()...)}},
			Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{
				Args: two(), Hosts: two(), Groups: two(), CapabilityAdd: two(), CapabilityDrop: two(),
				Env: []string{"B=1", "A=1", "A=2"},
				Mounts: []api.Mount{
					{Target: "/b", Type: api.MountTypeVolume, VolumeOptions: &api.Mount_VolumeOptions{}},
					{Target: "/a", Type: api.MountTypeTmpfs, TmpfsOptions: &api.Mount_TmpfsOptions{Mode: 0o777}},
				},
				Secrets:   []*api.SecretReference{{SecretID: "b", Target: &api.SecretReference_File{File: file}}, {SecretID: "a"}},
				Configs:   []*api.ConfigReference{{ConfigID: "b"}, {ConfigID: "a"}},
				Ulimits:   []*api.ContainerSpec_Ulimit{{Name: "nproc"}, {Name: "nofile"}},
				DNSConfig: &api.ContainerSpec_DNSConfig{Nameservers: two(), Search: two(), Options: []string{"rotate", "ndots:1", "ndots:2"}},
			}},
		},
	}
}

func TestKeepOrder(t *testing.T) {
	stored := specWithLists()
	failed := &api.Service{PreviousSpec: stored}
	for _, service := range []*api.Service{{Spec: *stored}, failed} {
		s := specWithLists()
		c := s.Task.GetContainer()
		for _, list := range [][]string{c.Env[:2], c.Groups, c.CapabilityAdd, c.CapabilityDrop, c.DNSConfig.Options[:2], s.Task.Placement.Constraints, s.Task.Networks[0].Aliases} {
			slices.Reverse(list)
		}
		slices.Reverse(c.Mounts)
		slices.Reverse(c.Secrets)
		slices.Reverse(c.Configs)
		slices.Reverse(c.Ulimits)
		slices.Reverse(s.Task.Placement.Platforms)
		slices.Reverse(s.Task.Resources.Reservations.Generic)
		slices.Reverse(s.Endpoint.Ports[1:])
		KeepOrder(s, service)
		if !reflect.DeepEqual(s, specWithLists()) {
			t.Errorf("the spec has changes: %q", Changes(stored, s))
		}
	}
}

// Earlier releases have stored a revision for each order, and the tasks have the last one.
func TestKeepOrderPrefersCurrentSpec(t *testing.T) {
	service := &api.Service{Spec: *specWithLists(), PreviousSpec: specWithLists()}
	slices.Reverse(service.Spec.Task.GetContainer().Mounts)
	s := specWithLists()
	KeepOrder(s, service)
	if !Same(s, &service.Spec) {
		t.Errorf("the spec has changes: %q", Changes(&service.Spec, s))
	}
}

func TestKeepOrderKeepsChanges(t *testing.T) {
	type spec = *api.ServiceSpec
	for name, change := range map[string]func(spec){
		"networks":          func(s spec) { slices.Reverse(s.Task.Networks) },
		"preferences":       func(s spec) { slices.Reverse(s.Task.Placement.Preferences) },
		"first port":        func(s spec) { slices.Reverse(s.Endpoint.Ports) },
		"arguments":         func(s spec) { slices.Reverse(s.Task.GetContainer().Args) },
		"hosts":             func(s spec) { slices.Reverse(s.Task.GetContainer().Hosts) },
		"name servers":      func(s spec) { slices.Reverse(s.Task.GetContainer().DNSConfig.Nameservers) },
		"search domains":    func(s spec) { slices.Reverse(s.Task.GetContainer().DNSConfig.Search) },
		"repeated option":   func(s spec) { slices.Reverse(s.Task.GetContainer().DNSConfig.Options[1:]) },
		"repeated variable": func(s spec) { slices.Reverse(s.Task.GetContainer().Env[1:]) },
		"read-only mount":   func(s spec) { s.Task.GetContainer().Mounts[0].ReadOnly = true },
		"another mount":     func(s spec) { s.Task.GetContainer().Mounts[1].Target = "/c" },
		"mode of a secret":  func(s spec) { s.Task.GetContainer().Secrets[0].GetFile().Mode = 0o4400 },
		"value of a ulimit": func(s spec) { s.Task.GetContainer().Ulimits[0].Soft = 1 },
	} {
		s := specWithLists()
		change(s)
		want := s.Copy()
		KeepOrder(s, &api.Service{Spec: *specWithLists()})
		if !reflect.DeepEqual(s, want) {
			t.Errorf("%s: the change is undone", name)
		}
	}
}
