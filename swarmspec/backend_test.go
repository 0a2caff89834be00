// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

// The planner handles a range as one value only if its ports follow each other.
func TestShuffledRangeIsSorted(t *testing.T) {
	task := &api.Task{Endpoint: &api.Endpoint{}, Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}}}
	for _, port := range []uint32{5002, 5000, 5003, 5001} {
		task.Endpoint.Ports = append(task.Endpoint.Ports, &api.PortConfig{Protocol: api.ProtocolUDP, PublishedPort: port, TargetPort: port})
	}
	backend, _ := RemoteBackend(task)
	var got []uint16
	for _, p := range backend.Ports {
		got = append(got, p.Published)
	}
	if want := []uint16{5000, 5001, 5002, 5003}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
