// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/revision"
)

func TestRenewalNamesWhatItLeavesBehind(t *testing.T) {
	for name, c := range map[string]struct {
		container string
		unnamed   []replica.Volumes
		forced    uint64
		want      string
	}{
		"named volume":   {presetVolume, nil, 1, "add `hostname: c47a09e1b2d3`"},
		"unnamed volume": {"", []replica.Volumes{{"/db": "0123"}}, 1, "satl volume clone 0123 NAME"},
		"two replicas":   {"", []replica.Volumes{{"/db": "0123"}, {"/db": "4567"}}, 1, "satl volume clone 4567 NAME"},
		"fixed hostname": {presetVolume + `"Hostname":"mq",`, nil, 1, ""},
		"no data":        {"", nil, 1, ""},
		"no renewal":     {presetVolume, []replica.Volumes{{"/db": "0123"}}, 0, ""},
	} {
		current, _ := storeWithPreset(t, presetSpec(t, c.container, `"Labels":{"satl.replica":"c47a09e1b2d3"},`), nil, nil)
		next := current.Spec.Copy()
		next.Annotations.Labels, next.Task.ForceUpdate = replica.NewID().Put(nil), c.forced
		next.Annotations.Labels = revision.ReplicaAfter(nil, current, next).Put(nil)
		var got string
		if renews(current, next) {
			got = strings.Join(renewalWarnings(&current.Spec, next, c.unnamed), "\n")
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestMountThatReplicasWouldShare(t *testing.T) {
	for name, c := range map[string]struct {
		mount api.Mount
		want  bool
	}{
		"named volume":    {api.Mount{Type: api.MountTypeVolume, Source: "data", Target: "/db/"}, true},
		"one for each":    {api.Mount{Type: api.MountTypeVolume, Source: "data-{{.Task.Slot}}", Target: "/db"}, false},
		"at another path": {api.Mount{Type: api.MountTypeVolume, Source: "data", Target: "/logs"}, false},
		"tmpfs":           {api.Mount{Type: api.MountTypeTmpfs, Target: "/db"}, false},
	} {
		spec := &api.ServiceSpec{
			Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 2}},
			Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: []api.Mount{c.mount}}}},
		}
		if got := sharesInstead(spec, replica.Volumes{"/db": "0123"}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
