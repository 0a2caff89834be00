// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/swarmspec"
)

func TestNetworksOfAName(t *testing.T) {
	networks := map[string]*api.Network{
		"front": {ID: "front"}, "back": {ID: "back"},
		"host": {ID: "host", Spec: api.NetworkSpec{DriverConfig: &api.Driver{Name: "host"}}},
	}
	in := func(ids ...string) (out []*api.NetworkAttachmentConfig) {
		for _, id := range ids {
			out = append(out, &api.NetworkAttachmentConfig{Target: id})
		}
		return out
	}
	for _, c := range []struct {
		name string
		spec api.ServiceSpec
		want []string
	}{
		{"none", api.ServiceSpec{}, []string{network.DefaultID}},
		{"two", api.ServiceSpec{Task: api.TaskSpec{Networks: in("front", "back")}}, []string{"front", "back"}},
		{"where older clients put it", api.ServiceSpec{Networks: in("front")}, []string{"front"}},
		{"the host's", api.ServiceSpec{Task: api.TaskSpec{Networks: in("host")}}, nil},
	} {
		var got []string
		for _, e := range swarmspec.ServiceNames(&api.Service{Spec: c.spec}, func(id string) *api.Network { return networks[id] }).Endpoints {
			got = append(got, e.NetworkID)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", c.name, got, c.want)
		}
	}
}

// The name of a service with several tasks finds none of them. The error says what to do.
func TestNameOfSeveralTasks(t *testing.T) {
	reg := &registry{containers: map[string]*Container{}}
	for _, slot := range []uint64{1, 2, 3, 4} {
		reg.add(newContainer(Record{ID: fmt.Sprint("id", slot), TaskID: fmt.Sprint("task", slot), ServiceName: "web", Slot: slot, State: Running}))
	}
	if c, err := reg.find("web.2"); err != nil || c.id != "id2" {
		t.Errorf("web.2: %v", err)
	}
	_, err := reg.find("web")
	if !cerrdefs.IsNotFound(err) || !strings.Contains(err.Error(), `a service with 4 tasks on this node; use "service logs web" for the output of all, or name one task: web.1, web.2, ...`) {
		t.Errorf("web: %v", err)
	}
}

func TestContainerNames(t *testing.T) {
	reg := &registry{containers: map[string]*Container{}}
	add := func(id, stack, name string, slot uint64, state State) {
		reg.add(newContainer(Record{ID: id, TaskID: id, Stack: stack, ServiceName: stack + "_app", ContainerName: name, Slot: slot, State: state}))
	}
	add("ended", "cloud", "db", 1, Exited)
	add("first", "cloud", "db", 1, Running)
	add("second", "cloud", "db", 2, Running)
	add("db01", "shop", "", 1, Running)
	add("stopped", "trial", "db", 1, Exited)
	for name, want := range map[string]string{"db": "first", "/db": "first", "cloud-app-1": "first", "db0": "db01"} {
		if c, err := reg.find(name); err != nil || c.id != want {
			t.Errorf("%s does not find %s: %v", name, want, err)
		}
	}
	add("twin", "staging", "db", 1, Running)
	if _, err := reg.find("db"); !cerrdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), "staging_app.1") {
		t.Errorf("a name in two projects: %v", err)
	}
}
