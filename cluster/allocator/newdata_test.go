// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"path"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/host/hostdir"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/volumeapi"
)

func (s *bindSite) withVolumes(name string, volumes ...string) *api.Service {
	service := s.service(name)
	c := service.Spec.Task.GetContainer()
	c.Mounts = nil
	for _, v := range volumes {
		c.Mounts = append(c.Mounts, api.Mount{Type: api.MountTypeVolume, Source: v, Target: "/" + v})
	}
	return service
}

func TestServicesShareANewVolume(t *testing.T) {
	constrain := func(s *api.Service, c string) { s.Spec.Task.Placement.Constraints = []string{c} }
	for name, c := range map[string]struct {
		change func(s *bindSite, app, cron *api.Service)
		want   string // the node of app's task, or what else becomes of it
	}{
		"it is the first":      {func(*bindSite, *api.Service, *api.Service) {}, "anywhere"},
		"both in one pass":     {func(s *bindSite, _, cron *api.Service) { s.task(cron, 1) }, "later"},
		"the other has a node": {func(s *bindSite, _, cron *api.Service) { s.running(cron, "n3") }, "n3"},
		"the other fits nowhere": {func(s *bindSite, _, cron *api.Service) {
			s.task(cron, 1).Status = api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node"}
		}, "anywhere"},
		"the other's node is down": {func(s *bindSite, _, cron *api.Service) {
			s.running(cron, "n3").DesiredState = api.TaskStateShutdown
			s.nodes[2].Status.State = api.NodeStatus_DOWN
		}, "later"},
		"the other has just completed": {func(s *bindSite, _, cron *api.Service) {
			ran := &api.TaskStatus_Container{Container: &api.ContainerStatus{}}
			s.running(cron, "n3").Status = api.TaskStatus{State: api.TaskStateCompleted, RuntimeStatus: ran}
		}, "n3"},
		"the other is constrained": {func(_ *bindSite, _, cron *api.Service) { constrain(cron, "node.id==n2") }, "n2"},
		"constraints keep them apart": {func(s *bindSite, app, cron *api.Service) {
			constrain(app, "node.id!=n2")
			constrain(cron, "node.id==n2")
			s.task(cron, 1)
		}, "anywhere"},
		"the other has its second volume": {func(s *bindSite, _, _ *api.Service) {
			s.volumes.Locations = map[string][]volumestate.Location{"spool": {{Volume: "spool", NodeID: "n2"}}}
		}, "n2"},
		"through a third": {func(s *bindSite, _, _ *api.Service) { s.running(s.withVolumes("mail", "spool"), "n2") }, "n2"},
		"the other needs a file": {func(s *bindSite, _, cron *api.Service) {
			c := cron.Spec.Task.GetContainer()
			c.Mounts = append(c.Mounts, api.Mount{Type: api.MountTypeBind, Source: dataDir, ReadOnly: true})
			s.found(missing, missing, file)
		}, "n3"},
		"of another stack": {func(s *bindSite, _, cron *api.Service) {
			cron.Spec.Annotations.Labels[dockerlabel.Stack] = "blog"
			s.running(cron, "n3")
		}, "anywhere"},
	} {
		s := newBindSite()
		app, cron := s.withVolumes("app", "html"), s.withVolumes("cron", "html", "spool")
		c.change(s, app, cron)
		task := s.after(s.task(app, 1))
		got := volumeNode(task)
		if task.Status.State == api.TaskStateNew {
			got = "later"
		} else if got == "" {
			got = "anywhere"
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
		s.tasks[len(s.tasks)-1] = task
		if again := s.after(task); again != task {
			t.Errorf("%s: the next pass changes the task: %v", name, again)
		}
	}
}

func TestNewDirectoryIsCreatedInItsParent(t *testing.T) {
	s := newBindSite()
	s.found(missing, missing, missing)
	s.volumes.Directories["n2"].Paths[path.Dir(dataDir)] = hostdir.Info{Kind: filled}
	task := s.task(s.db, 1)
	s.expect(t, task, "runs on n2")
	s.nodes[1].Spec.Availability = api.NodeAvailabilityDrain
	s.expect(t, task, "anywhere")
}

func TestReplicasShareAVolume(t *testing.T) {
	s := newBindSite()
	app := s.withVolumes("app", "html")
	app.Spec.Annotations.Labels[volumeapi.LabelShared] = "true"
	first, second := s.task(app, 1), s.task(app, 2)
	s.expect(t, second, "later")
	first.NodeID, first.Status.State = "n2", api.TaskStateAssigned
	s.expect(t, second, "stays on n2")
	s.volumes.Locations = map[string][]volumestate.Location{"html": {{Volume: "html", NodeID: "n2"}}}
	s.expect(t, second, "stays on n2")
}

func TestFirstReplicaReturnsToItsSharedVolume(t *testing.T) {
	s := newBindSite()
	s.volumes.Locations = map[string][]volumestate.Location{"html": {
		{Volume: "html", NodeID: "n1", UsedBy: "shop_app", Slot: 2},
		{Volume: "html", NodeID: "n2", UsedBy: "shop_cron", Slot: 1},
	}}
	s.expect(t, s.task(s.withVolumes("shop_app", "html"), 1), "stays on n2")
}

// A restart and an update can each have a task in the slot before its volume exists.
func TestTasksOfASlotCreateOneVolume(t *testing.T) {
	s := newBindSite()
	db := s.withVolumes("pg", "data")
	restarted, updated := s.task(db, 1), s.task(db, 1)
	s.expect(t, updated, "later")
	if other := s.after(s.task(db, 2)); !beingScheduled(other) {
		t.Errorf("the task of another slot waits: %v", other)
	}
	restarted.Status = api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node"}
	if got := s.after(updated); !beingScheduled(got) {
		t.Errorf("the update waits for a task that fits nowhere: %v", got)
	}
	restarted.NodeID, restarted.Status = "n2", api.TaskStatus{State: api.TaskStateAssigned}
	s.expect(t, updated, "stays on n2")
}
