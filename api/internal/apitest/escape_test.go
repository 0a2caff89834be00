// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/storeevents"
	"satld/executor"
	"satld/internal/util/fault"
)

// Docker's commands print these fields as they are.
func TestComposedFieldsCannotControlTheTerminal(t *testing.T) {
	const raw, shown = "a\x1b[2J\nb", `a\x1b[2J b`
	quoted, err := json.Marshal(raw)
	if err != nil {
		t.Fatal(err)
	}
	f := newFixture(t)
	node := &api.Node{ID: "n", Spec: api.NodeSpec{Annotations: api.Annotations{Name: raw}}, Description: &api.NodeDescription{Hostname: raw}}
	f.cluster.update(t, func(tx store.Tx) error {
		return errors.Join(store.CreateNode(tx, node), store.CreateTask(tx, &api.Task{
			ID: "t", Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}},
			Status: api.TaskStatus{State: api.TaskStateFailed, Err: "cannot start " + raw},
		}))
	})
	task := into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/t", ""))
	rendered := into[swarm.Node](t, f.must(t, 200, "GET", "/nodes/n", ""))
	event, _ := storeevents.Of(api.EventCreateNode{Node: node})
	f.containers.get = func(string) (executor.Snapshot, error) { return executor.Snapshot{ID: "c", Error: raw}, nil }
	f.must(t, 201, "POST", "/networks/create", `{"Name":"net","Driver":"overlay"}`)
	created := into[swarm.ServiceCreateResponse](t, f.must(t, 201, "POST", "/services/create",
		`{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1"},"Networks":[{"Target":"net","DriverOpts":{`+string(quoted)+`:"1"}}]}}`))
	f.setStatus(t, created.ID, raw)
	for field, got := range map[string]string{
		"error of a task":      task.Status.Err,
		"status of an update":  f.service(t, created.ID).UpdateStatus.Message,
		"name of a node":       rendered.Spec.Name,
		"host name of a node":  rendered.Description.Hostname,
		"event of a node":      event.Actor.Attributes["name"],
		"error of a container": into[container.InspectResponse](t, f.must(t, 200, "GET", "/containers/c/json", "")).State.Error,
		"warning":              strings.Join(created.Warnings, ""),
		"error":                strings.ReplaceAll(fault.Text(errors.New(raw)), "\n", " "), // may have several lines
	} {
		if !strings.Contains(got, shown) {
			t.Errorf("%s: %q", field, got)
		}
	}
}
