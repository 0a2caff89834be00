// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/volumeapi"
)

func TestRemoveVolumes(t *testing.T) {
	declared := map[string]composetypes.VolumeConfig{
		"data": {}, "lent": {}, "manual": {}, "shared": {Name: "shared"}, "slots": {Name: "slot-{{.Task.Slot}}"},
		"adopted": {Name: "slot-9", External: composetypes.External{External: true}},
	}
	of := func(stack, name, node string) volumeapi.Volume {
		return volumeapi.Volume{Name: name, NodeID: node, Labels: map[string]string{convert.LabelNamespace: stack}}
	}
	volumes := []volumeapi.Volume{
		{Name: "shop_data", NodeID: "n0", Problem: "node n0 is down"}, of("shop", "shop_data", "n1"), of("shop", "shop_data", "n2"),
		of("shop", "slot-1", "n1"), of("shop", "slot-9", "n1"), of("shop", "shop_former", "n1"), of("shop", "shop_lent", "n1"),
		of("blog", "shared", "n1"), {Name: "shop_manual", NodeID: "n1"},
	}
	c := newCluster()
	borrower := &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: "shop_lent"}}}
	c.revisions["backup"] = []swarm.ServiceSpec{{TaskTemplate: swarm.TaskSpec{ContainerSpec: borrower}}}
	var removed []string
	d := Daemon{APIClient: c, Out: io.Discard, Call: func(_ context.Context, method, path string, _, out any) error {
		if method == http.MethodGet {
			*out.(*[]volumeapi.Volume) = volumes
		} else {
			removed = append(removed, strings.TrimPrefix(path, "/volumes/"))
		}
		return nil
	}}
	if err := d.RemoveVolumes(t.Context(), "shop", declared, Removed{}); err == nil || !strings.Contains(err.Error(), "n0 is down") {
		t.Errorf("error: %v", err)
	}
	if want := []string{"shop_data?node=n1", "shop_data?node=n2", "slot-1?node=n1"}; !slices.Equal(removed, want) {
		t.Errorf("removed %s, want %s", removed, want)
	}
}

func TestRenamedVolume(t *testing.T) {
	spec := func(mounts string) swarm.ServiceSpec {
		c := &swarm.ContainerSpec{}
		for m := range strings.FieldsSeq(mounts) {
			source, target, _ := strings.Cut(m, ":")
			c.Mounts = append(c.Mounts, mount.Mount{Type: mount.TypeVolume, Source: source, Target: target})
		}
		return swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: c}}
	}
	for mounts, warns := range map[string]bool{
		"new:/d": true, "data:/d": false, "data:/d new:/e": false, "restored:/d": false, "new:/d data:/old": false, "data:/d new:/unused": false, "": false,
	} {
		var said strings.Builder
		d := Daemon{Err: &said, Call: func(_ context.Context, _, _ string, _, out any) error {
			*out.(*[]volumeapi.Volume) = []volumeapi.Volume{{Name: "data"}, {Name: "restored"}}
			return nil
		}}
		web := &Service{Name: "web", Before: &swarm.Service{Spec: spec("data:/d uncreated:/unused")}, declared: spec(mounts)}
		if err := (&Plan{daemon: d, Services: []*Service{web}}).checkVolumes(t.Context(), &composetypes.Config{}); err != nil {
			t.Fatal(err)
		}
		if got := said.String(); (got != "") != warns || warns && !strings.Contains(got, "'name: data'") {
			t.Errorf("%q: %q", mounts, got)
		}
	}
}
