// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/traits"
)

func TestWhichNamesResolveToTheReplica(t *testing.T) {
	mount := func(s *api.ServiceSpec) *api.Mount { return &s.Task.GetContainer().Mounts[0] }
	web := func(label string) func(*api.ServiceSpec) {
		return func(s *api.ServiceSpec) {
			s.Task.GetContainer().Mounts, s.Task.GetContainer().Labels = nil, map[string]string{label: "/"}
		}
	}
	for title, c := range map[string]struct {
		change                func(*api.ServiceSpec)
		bypasses, beforeProbe bool
	}{
		"a volume":            {func(*api.ServiceSpec) {}, true, true},
		"a directory":         {func(s *api.ServiceSpec) { *mount(s) = api.Mount{Type: api.MountTypeBind, Source: "/srv/db"} }, true, true},
		"scaled to zero":      {func(s *api.ServiceSpec) { s.GetReplicated().Replicas = 0 }, true, true},
		"two replicas":        {func(s *api.ServiceSpec) { s.GetReplicated().Replicas = 2 }, false, false},
		"global":              {func(s *api.ServiceSpec) { s.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}} }, false, false},
		"no data":             {func(s *api.ServiceSpec) { s.Task.GetContainer().Mounts = nil }, true, false},
		"a read-only volume":  {func(s *api.ServiceSpec) { mount(s).ReadOnly = true }, true, false},
		"the first member":    {func(s *api.ServiceSpec) { mount(s).Source = "data{{.Task.Slot}}" }, false, false},
		"start-first":         {func(s *api.ServiceSpec) { s.Update = &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST} }, true, false},
		"a web server":        {web("satl.health.http"), false, false},
		"a ready web server":  {web("satl.ready.https"), false, false},
		"one with a volume":   {func(s *api.ServiceSpec) { s.Task.GetContainer().Labels = map[string]string{"satl.health.http": "/"} }, true, true},
		"canaries":            {func(s *api.ServiceSpec) { s.Annotations.Labels[traits.LabelCanaries] = "1" }, false, false},
		"a chosen virtual IP": {func(s *api.ServiceSpec) { s.Annotations.Labels[policy.LabelDerived] = "eject" }, false, false},
	} {
		for _, image := range []string{"shop", "redis", "nginx"} {
			container := &api.ContainerSpec{Image: image, Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}}
			s := &api.Service{Spec: api.ServiceSpec{
				Annotations: api.Annotations{Labels: map[string]string{policy.LabelDerived: "eject,dns-vip"}},
				Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}},
				Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}},
			}}
			c.change(&s.Spec)
			if got := ServiceNames(s, nil); got.BypassesVirtualIP != c.bypasses || got.ResolvesToReplica != c.beforeProbe {
				t.Errorf("%s, image %s: %t, %t", title, image, got.BypassesVirtualIP, got.ResolvesToReplica)
			}
		}
	}
}

func TestWhichNamesAreKept(t *testing.T) {
	for title, c := range map[string]struct {
		compose  bool
		replicas uint64
		vip      string
		order    api.UpdateConfig_UpdateOrder
		want     bool
	}{
		"a single replica of a project": {compose: true, replicas: 1, want: true},
		"two replicas":                  {compose: true, replicas: 2},
		"the user wants serving tasks":  {compose: true, replicas: 1, vip: "false"},
		"start-first":                   {compose: true, replicas: 1, order: api.UpdateConfig_START_FIRST},
		"a plain service":               {replicas: 1},
	} {
		labels := map[string]string{LabelNameVIP: c.vip}
		if c.compose {
			facts.MarkCompose(labels)
		}
		s := &api.Service{Spec: api.ServiceSpec{
			Annotations: api.Annotations{Labels: labels},
			Update:      &api.UpdateConfig{Order: c.order},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}},
		}}
		if got := ServiceNames(s, nil).KeepsName; got != c.want {
			t.Errorf("%s: KeepsName is %t", title, got)
		}
	}
}
