// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"cmp"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/facts"
	"satld/internal/model/oneoff"
	"satld/internal/model/taskstate"
	"satld/internal/model/volumeapi"
)

// withExternal adds a service whose first volume is external.
func (s *bindSite) withExternal(name string, volumes ...string) *api.Service {
	service := s.withVolumes(name, volumes...)
	facts.MarkExternal(&swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: service.Spec.Annotations.Labels}}, volumes[0])
	s.volumes.Locations, s.volumes.Unlisted = map[string][]volumestate.Location{}, map[string]volumestate.Unlisted{}
	return service
}

func (s *bindSite) local(volume string, nodes ...string) {
	for _, id := range nodes {
		s.volumes.Locations[volume] = append(s.volumes.Locations[volume], volumestate.Location{Volume: volume, NodeID: id})
	}
}

func (s *bindSite) onFileServer(volume string, nodes ...string) {
	for _, id := range nodes {
		s.volumes.Unlisted[id] = volumestate.Unlisted{Elsewhere: []string{volume}}
	}
}

func TestExternalVolumePlacement(t *testing.T) {
	const lacks = "external volume data is not on node "
	down := func(s *bindSite, nodes ...int) {
		for _, i := range nodes {
			s.nodes[i].Status.State = api.NodeStatus_DOWN
		}
	}
	for name, c := range map[string]struct {
		source  string // default data
		global  string // the task's node
		arrange func(s *bindSite, db *api.Service)
		want    string // for the task of slot 2
	}{
		"nowhere":          {arrange: func(*bindSite, *api.Service) {}, want: lacks + "n1 or n2 or n3: create or import it there, or remove 'external: true'"},
		"on one node":      {arrange: func(s *bindSite, _ *api.Service) { s.local("data", "n2") }, want: "stays on n2"},
		"its node is down": {arrange: func(s *bindSite, _ *api.Service) { s.local("data", "n2"); down(s, 1) }, want: "volume data is on node n2, which is down"},
		"all are down":     {arrange: func(s *bindSite, _ *api.Service) { down(s, 0, 1, 2) }, want: lacks},
		"moved": {arrange: func(s *bindSite, _ *api.Service) {
			s.local("data", "n1")
			s.volumes.Add(volumestate.StoredHold{Hold: volumestate.Hold{Volume: "data", NodeID: "n1"}, MovedTo: "n3", Unfinished: []string{"n1"}})
			s.local("data", "n3")
		}, want: "stays on n3"},
		"global with it":    {global: "n2", arrange: func(s *bindSite, _ *api.Service) { s.local("data", "n2") }, want: "stays on n2"},
		"global without it": {global: "n3", arrange: func(s *bindSite, _ *api.Service) { s.local("data", "n2") }, want: lacks + "n3:"},
		"another replica has it": {arrange: func(s *bindSite, db *api.Service) {
			s.local("data", "n2")
			s.running(db, "n2")
		}, want: lacks + "n1 or n3:"},
		"replicas share it": {arrange: func(s *bindSite, db *api.Service) {
			db.Spec.Annotations.Labels[volumeapi.LabelShared] = "true"
			s.local("data", "n2")
			s.running(db, "n2")
		}, want: "stays on n2"},
		"replicas on the only node": {arrange: func(s *bindSite, db *api.Service) {
			s.nodes = s.nodes[:1]
			s.local("data", "n1")
			s.running(db, "n1")
		}, want: "anywhere"},
		"of another slot":    {source: "data-{{.Task.Slot}}", arrange: func(s *bindSite, _ *api.Service) { s.local("data-1", "n1") }, want: "external volume data-2 is not"},
		"of its slot":        {source: "data-{{.Task.Slot}}", arrange: func(s *bindSite, _ *api.Service) { s.local("data-2", "n3") }, want: "stays on n3"},
		"named by its node":  {source: "data-{{.Node.ID}}", arrange: func(s *bindSite, _ *api.Service) { s.local("data-n2", "n2") }, want: "stays on n2"},
		"file server on all": {arrange: func(s *bindSite, _ *api.Service) { s.onFileServer("data", "n1", "n2", "n3") }, want: "anywhere"},
		"file server on some": {arrange: func(s *bindSite, db *api.Service) {
			s.onFileServer("data", "n2", "n3")
			s.running(db, "n2")
		}, want: "stays on n3"},
		"file server on one": {arrange: func(s *bindSite, db *api.Service) {
			s.onFileServer("data", "n2")
			s.running(db, "n2")
		}, want: "stays on n2"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newBindSite()
			db := s.withExternal("pg", cmp.Or(c.source, "data"))
			c.arrange(s, db)
			task := s.task(db, 2)
			task.NodeID = c.global
			s.expect(t, task, c.want)
			task = s.after(task)
			s.tasks[len(s.tasks)-1] = task
			if again := s.after(task); again != task {
				t.Errorf("the next pass changes the task: %v", again)
			}
		})
	}
}

func TestNewVolumeIsCreatedBesideAnExternalOne(t *testing.T) {
	s := newBindSite()
	app := s.withExternal("app", "media", "cache")
	s.withVolumes("cron", "cache").Spec.Task.Placement.Constraints = []string{"node.id!=n2"}
	s.onFileServer("media", "n2", "n3")
	s.expect(t, s.task(app, 1), "stays on n3")
}

func TestSharedVolumeIsCreatedBesideAnExternalOne(t *testing.T) {
	s := newBindSite()
	s.withExternal("app", "media", "cache")
	s.onFileServer("media", "n3")
	s.expect(t, s.task(s.withVolumes("cron", "cache"), 1), "stays on n3")
}

func TestPendingTaskLosesItsExternalVolume(t *testing.T) {
	s := newBindSite()
	task := s.task(s.withExternal("pg", "data"), 1)
	task.Status.State = api.TaskStatePending
	if taskstate.Of(s.after(task)).Volume.LostReason == "" {
		t.Error("the scheduler may still give the task a node")
	}
}

func TestOneOffRunsWithItsExternalVolume(t *testing.T) {
	s := newBindSite()
	db := s.withExternal("pg", "data")
	expect := func(want string) {
		t.Helper()
		task, err := placeOneOff(s.allocView, db, "n1", oneoff.Request{Command: []string{"true"}})
		if err != nil || task.NodeID != want {
			t.Errorf("got %v, %v, want node %s", task, err, want)
		}
	}
	expect("n1") // it may have just created the volume
	s.onFileServer("data", "n3")
	expect("n3")
}
