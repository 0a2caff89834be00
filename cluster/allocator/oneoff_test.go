// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/volumestate"
	"satld/internal/model/diskspace"
	"satld/internal/model/oneoff"
)

func TestPlaceOneOff(t *testing.T) {
	volume := []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}
	directory := []api.Mount{{Type: api.MountTypeBind, Source: "/srv/data", BindOptions: &api.Mount_BindOptions{CreateMountpoint: true}}}
	for name, c := range map[string]struct {
		mounts                 []api.Mount
		tasks, volumes         string // their nodes; the client talks to a
		down, full, constraint string
		global, crashed        bool
		req                    oneoff.Request
		want                   string
	}{
		"no replicas":              {want: "slot 1 on a"},
		"beside the first replica": {tasks: "b c", want: "slot 1 on b"},
		"its node is down":         {tasks: "b", down: "b", want: "slot 1 on a"},
		"its disk is full":         {tasks: "b", full: "b", want: "slot 1 on a"},
		"volume on a full disk":    {mounts: volume, tasks: "b", volumes: "b", full: "b", want: "slot 1 on b"},
		"constraint":               {constraint: "node.id==c", want: "slot 1 on c"},
		"no node":                  {constraint: "node.id==x", want: "placement constraints"},
		"unknown slot":             {tasks: "b", req: oneoff.Request{Slot: 2}, want: "no replica 2"},
		"volume without replicas":  {mounts: volume, volumes: "c", want: "slot 1 on c"},
		"stray copy":               {mounts: volume, tasks: "b", volumes: "a b", crashed: true, want: "slot 1 on b"},
		"stray copy by request":    {mounts: volume, tasks: "b", volumes: "a b", req: oneoff.Request{Node: "a"}, want: "has its data on node b"},
		"volume is down":           {mounts: volume, tasks: "b", volumes: "b", down: "b", want: "is down"},
		"replica by slot":          {mounts: volume, tasks: "b c", volumes: "b c", req: oneoff.Request{Slot: 2}, want: "slot 2 on c"},
		"replica by node":          {mounts: volume, tasks: "b c", volumes: "b c", req: oneoff.Request{Node: "c"}, want: "slot 2 on c"},
		"directory":                {mounts: directory, tasks: "b", want: "slot 1 on b"},
		"directory is down":        {mounts: directory, tasks: "b", down: "b", want: "is down"},
		"global":                   {mounts: directory, global: true, tasks: "b c", req: oneoff.Request{Node: "b"}, want: "slot 0 on b"},
		"global is down":           {mounts: directory, global: true, tasks: "b", down: "b", want: "is down"},
		"global is stopped":        {global: true, tasks: "b", constraint: "node.id==stopped", want: "slot 0 on b"},
	} {
		s := &api.Service{ID: "db", Spec: api.ServiceSpec{
			Annotations: api.Annotations{Name: "db"}, Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{}},
			Task: api.TaskSpec{
				Runtime:   &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: c.mounts}},
				Placement: &api.Placement{Constraints: strings.Fields(c.constraint)},
			},
		}}
		if c.global {
			s.Spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
		}
		v := allocView{services: []*api.Service{s}, volumes: volumestate.State{Locations: map[string][]volumestate.Location{}}}
		for _, id := range []string{"a", "b", "c"} {
			n := &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}}
			if id == c.down {
				n.Status.State = api.NodeStatus_DOWN
			}
			if id == c.full {
				n.Description = &api.NodeDescription{Engine: &api.EngineDescription{Labels: map[string]string{diskspace.Label: "=full"}}}
			}
			v.nodes = append(v.nodes, n)
		}
		for id := range strings.FieldsSeq(c.volumes) {
			v.volumes.Locations["data"] = append(v.volumes.Locations["data"], volumestate.Location{Volume: "data", NodeID: id})
		}
		for i, id := range strings.Fields(c.tasks) {
			task := oneOffTask(s, nil, uint64(i+1))
			task.NodeID, task.Status.State = id, api.TaskStateRunning
			if c.global {
				task.Slot = 0
			}
			if c.crashed {
				task.Status.State = api.TaskStateFailed
			}
			v.tasks = append(v.tasks, task)
		}
		c.req.Command = []string{"true"}
		task, err := placeOneOff(v, s, "a", c.req)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("slot %d on %s", task.Slot, task.NodeID)
			if hasBinds(task) && task.Spec.GetContainer().Mounts[0].BindOptions.CreateMountpoint {
				t.Errorf("%s: a lost directory would be created empty", name)
			}
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
