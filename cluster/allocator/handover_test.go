// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
)

func TestHandover(t *testing.T) {
	const waits = "/srv/shop/data is still used on node n2 by task db.1"
	remove := func(s *bindSite) { s.services = s.services[1:] }
	for name, c := range map[string]struct {
		change func(*bindSite)
		want   string
	}{
		"shared by design": {func(*bindSite) {}, "stays on n2"},
		"removed":          {remove, waits},
		"stopped": {func(s *bindSite) {
			s.db.Spec.Mode = &api.ServiceSpec_Replicated{Replicated: new(api.ReplicatedService)}
		}, waits},
		"global and stopped": {func(s *bindSite) {
			s.db.Spec.Mode = &api.ServiceSpec_Global{Global: new(api.GlobalService)}
			s.db.Spec.Task.Placement = &api.Placement{Constraints: []string{"node.id==stopped"}}
		}, waits},
		"global": {func(s *bindSite) {
			s.db.Spec.Mode = &api.ServiceSpec_Global{Global: new(api.GlobalService)}
		}, "stays on n2"},
		"mount is dropped": {func(s *bindSite) { s.db.Spec.Task = api.TaskSpec{} }, waits},
		"ran beside it":    {func(s *bindSite) { remove(s); s.running(s.services[0], "n2") }, "stays on n2"},
		"takes it back": {func(s *bindSite) {
			remove(s)
			s.running(s.services[0], "n2").Status = api.TaskStatus{State: api.TaskStateShutdown, RuntimeStatus: &api.TaskStatus_Container{Container: new(api.ContainerStatus)}}
			s.running(s.services[0], "n2").Spec = api.TaskSpec{}
		}, waits},
		"reader": {func(s *bindSite) { remove(s); mountOf(s.services[0]).ReadOnly = true }, "stays on n2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBindSite()
			s.found(missing, filled, missing)
			s.wrote(s.db, "n2")
			s.writers = []*api.Task{s.running(s.db, "n2")}
			next := s.service("postgres")
			c.change(s)
			s.expect(t, s.task(next, 1), c.want)
		})
	}
}

func TestRenameAwaitsAnUnreportedVolume(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*bindSite)
		want   string
	}{
		"node is down":    {func(*bindSite) {}, "volume data is on node n2, which is down"},
		"node is removed": {func(s *bindSite) { s.nodes = slices.Delete(s.nodes, 1, 2) }, "anywhere"},
		"another volume":  {func(s *bindSite) { mountOf(s.services[0]).Source = "other" }, "anywhere"},
		"backup is imported": {func(s *bindSite) {
			s.volumes.Locations = map[string][]volumestate.Location{"data": {{Volume: "data", NodeID: "n3"}}}
		}, "stays on n3"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBindSite()
			next := s.service("postgres")
			for _, service := range s.services {
				*mountOf(service) = api.Mount{Type: api.MountTypeVolume, Source: "data"}
			}
			s.writers, s.services = []*api.Task{s.running(s.db, "n2")}, s.services[1:]
			s.nodes[1].Status.State = api.NodeStatus_DOWN
			c.change(s)
			s.expect(t, s.task(next, 1), c.want)
		})
	}
}
