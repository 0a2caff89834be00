// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestMountThatMissesTheData(t *testing.T) {
	volume := func(target string) mount.Mount {
		return mount.Mount{Type: mount.TypeVolume, Source: "data", Target: target}
	}
	bind := func(target string) mount.Mount {
		return mount.Mount{Type: mount.TypeBind, Source: "/srv/x", Target: target}
	}
	image := v1.Config{Volumes: map[string]struct{}{"/var/lib/postgresql/data": {}, "/var/lib/some/other/long/directory": {}, "/tmp": {}}}
	for name, c := range map[string]struct {
		mounts []mount.Mount
		warns  bool
	}{
		"misspelled":          {[]mount.Mount{bind("/var/lib/postgres/data")}, true},
		"parent":              {[]mount.Mount{bind("/var/lib/postgresql")}, true},
		"volume elsewhere":    {[]mount.Mount{volume("/data")}, true},
		"only a tmpfs for it": {[]mount.Mount{volume("/data"), {Type: mount.TypeTmpfs, Target: "/tmp"}}, true},
		"right":               {[]mount.Mount{volume("/backups"), volume("/var/lib/postgresql/data/")}, false},
		"below, as PGDATA":    {[]mount.Mount{volume("/var/lib/postgresql/data/pgdata")}, false},
		"a script":            {[]mount.Mount{bind("/docker-entrypoint-initdb.d/init.sql")}, false},
		"read-only":           {[]mount.Mount{{Type: mount.TypeVolume, Source: "seed", Target: "/seed", ReadOnly: true}}, false},
		"none":                {nil, false},
	} {
		spec := inShop(nil)
		spec.TaskTemplate.ContainerSpec.Mounts = c.mounts
		got := strings.Join(imageConfigWarnings(spec, image), "\n")
		if c.warns && !strings.HasSuffix(got, `change the target to "/var/lib/postgresql/data"`) || !c.warns && got != "" {
			t.Errorf("%s: %q", name, got)
		}
	}
}

func TestCommandThatRepeatsTheEntrypoint(t *testing.T) {
	for entrypoint, warns := range map[string]bool{"/usr/bin/gunicorn": true, "docker-entrypoint.sh": false, "tini --": false, "": false} {
		spec := inShop(nil)
		spec.TaskTemplate.ContainerSpec.Args = []string{"gunicorn", "--password=SECRET"}
		got := strings.Join(imageConfigWarnings(spec, v1.Config{Entrypoint: strings.Fields(entrypoint)}), "\n")
		if strings.Contains(got, "remove the first word") != warns || strings.Contains(got, "SECRET") {
			t.Errorf("%q: %q", entrypoint, got)
		}
	}
}
