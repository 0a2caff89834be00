// SPDX-License-Identifier: BSD-2-Clause

package spec

import (
	"slices"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
)

// A mount comes before those inside it.
func TestMountsInOrder(t *testing.T) {
	h := &container.HostConfig{
		Binds: []string{"/x:/data/sub"},
		Mounts: []mount.Mount{
			{Type: mount.TypeTmpfs, Target: "/data", TmpfsOptions: &mount.TmpfsOptions{SizeBytes: 1 << 20, Mode: 0o1700, Options: [][]string{{"exec"}}}},
		},
		Tmpfs: map[string]string{"/data/sub/run": "size=1m,exec"},
	}
	r := record.Record{HostConfig: h, Mounts: mounts.Recorded(h)}
	got := Mounts(r)
	if len(got) != 3 || got[0].Target != "/data" || !slices.Equal(got[0].Options, []string{"size=1048576", "mode=1700", "exec"}) ||
		got[1].Target != "/data/sub" || !slices.Equal(got[2].Options, []string{"size=1m", "exec"}) {
		t.Errorf("mounts = %+v", got)
	}
}
