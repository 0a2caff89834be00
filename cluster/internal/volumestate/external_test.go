// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/facts"
	"satld/volume"
)

func TestVolumesOnFileServersAreReported(t *testing.T) {
	nfs := map[string]string{"type": "nfs", "device": ":/export"}
	r := NewReporter(&listed{volumes: []volume.Volume{{Name: "data"}, {Name: "export", Options: nfs}}}, nil, nil, "run", slog.New(slog.DiscardHandler))
	if names, complete := r.listElsewhere(r.list()); !slices.Equal(names, []string{"export"}) || !complete {
		t.Errorf("got %q, complete: %t", names, complete)
	}
	if names, complete := r.listElsewhere(make([]Reported, maxVolumeReport/volumeOverhead)); len(names) > 0 || complete {
		t.Errorf("in a full report: got %q, complete: %t", names, complete)
	}
}

func TestMissingExternal(t *testing.T) {
	var service swarm.ServiceSpec
	facts.MarkExternal(&service, "data")
	task := &api.Task{ServiceAnnotations: api.Annotations{Labels: service.Labels}}
	task.Spec.Runtime = &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: "data"}}}}
	leader, local := newLeader(t, "n1", "n2"), []Reported{{Name: "data"}}
	for _, step := range []struct {
		what, node string
		report     Report
		missing    string // on n1
	}{
		{"before its first report", "n2", Report{Complete: true}, "data"},
		{"on a file server", "n1", Report{Elsewhere: []string{"data"}, Complete: true}, ""},
		{"removed", "n1", Report{Complete: true}, "data"},
		{"local", "n1", Report{Volumes: local, Complete: true}, ""},
		{"an earlier release may have it on a file server", "n1", Report{}, ""},
		{"but another node has a local one", "n2", Report{Volumes: local, Complete: true}, "data"},
	} {
		if _, err := leader.Receive(t.Context(), step.node, step.report); err != nil {
			t.Fatal(err)
		}
		leader.Store.View(func(tx store.ReadTx) {
			state, err := Read(tx)
			if got := state.MissingExternal(task, &api.Node{ID: "n1"}); got != step.missing || err != nil {
				t.Errorf("%s: got %q, %v", step.what, got, err)
			}
		})
	}
}
