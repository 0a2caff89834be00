// SPDX-License-Identifier: BSD-2-Clause

package importer

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/api/types/volume"

	"satld/internal/model/dockerlabel"
)

// wiki returns a Docker without a swarm, which has a stopped project and the volume of another.
func wiki() Source {
	var src Source
	labels := map[string]string{dockerlabel.ComposeProject: "wiki"}
	src.Info.Swarm.LocalNodeState = swarm.LocalNodeStateInactive
	src.Volumes = []*volume.Volume{
		{Name: "data", Driver: "local", Labels: labels}, {Name: "external", Driver: "local"},
		{Name: "blog_data", Driver: "local", Labels: map[string]string{dockerlabel.ComposeProject: "blog"}}, {Name: strings.Repeat("a", 64)},
	}
	src.composed = []container.Summary{{Names: []string{"/web/db", "/wiki-db-1"}, Labels: labels, Mounts: []container.MountPoint{
		{Type: mount.TypeVolume, Name: "external", Destination: "/x"}, {Type: mount.TypeBind, Source: "/files", RW: true},
	}}}
	return src
}

func TestPlanOfProject(t *testing.T) {
	const both = "volume data copy, volume external copy"
	deployed, _ := shop() // it mounts data
	for name, c := range map[string]struct {
		change      func(*Source, *Target, *Options)
		steps, says string
	}{
		"stopped":     {func(*Source, *Target, *Options) {}, both, ""},
		"after down":  {func(s *Source, _ *Target, _ *Options) { s.composed = nil }, "volume data copy", ""},
		"all volumes": {func(_ *Source, _ *Target, o *Options) { *o = Options{AllVolumes: true} }, both + ", volume blog_data copy", ""},
		"running": {func(s *Source, _ *Target, _ *Options) {
			s.composed[0].State, s.Users = container.StateRunning, map[string][]User{"external": {{Container: "wiki-db-1"}}}
		}, "volume data copy, volume external blocked, service wiki-db-1 skipped", "can write to /files"},
		"unnamed volume": {func(s *Source, _ *Target, _ *Options) { s.composed[0].Mounts[0].Name = s.Volumes[3].Name },
			"volume data copy, service wiki-db-1 skipped", "cp wiki-db-1:/x/. - | satl volume import --label com.docker.stack.namespace=wiki wiki_NAME -"},
		"other machine": {func(_ *Source, d *Target, _ *Options) { d.Info.Name = "new" }, both + ", service wiki-db-1 skipped", "needs /files"},
		"started on empty volumes": {func(_ *Source, d *Target, _ *Options) {
			d.Services, d.Volumes = deployed.Services, []*volume.Volume{{Name: "data"}}
		}, "volume data differs, volume external copy", "uses another volume"},
		"imported before": {func(_ *Source, d *Target, _ *Options) {
			d.Volumes = []*volume.Volume{{Name: "data", Labels: map[string]string{importedLabel: "id"}}}
		}, "volume data exists, volume external copy", "earlier import"},
	} {
		src, dst, opts := wiki(), Target{}, Options{Names: []string{"wiki"}}
		c.change(&src, &dst, &opts)
		if err := src.checkSelection(opts); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		steps := NewPlan(src, dst, opts)
		if strings.Join(summary(steps), ", ") != c.steps || !strings.Contains(fmt.Sprint(steps), c.says) {
			t.Errorf("%s: %v, want %s and %q", name, steps, c.steps, c.says)
		}
	}
}

func TestSelectionWithoutSwarm(t *testing.T) {
	src := wiki()
	for want, opts := range map[string]Options{
		"name a Compose project":   {},
		"no such Compose project":  {Names: []string{"wik"}},
		"stop its containers your": {Names: []string{"wiki"}, StopSource: true},
	} {
		if err := src.checkSelection(opts); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v: %v, want %q", opts, err, want)
		}
	}
}
