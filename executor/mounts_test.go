// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/mount"

	"satld/executor/internal/mounts"
)

// shown formats mounts for comparison: "volume data /data rw z".
func shown(mounts []MountPoint) string {
	var list []string
	for _, m := range mounts {
		name, access := m.Source, "ro"
		if m.Type == mount.TypeVolume {
			name = m.Name
		}
		if m.Anonymous {
			name = "anonymous"
		}
		if m.RW {
			access = "rw"
		}
		list = append(list, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s", m.Type, name, m.Destination, access, m.Mode)))
	}
	return strings.Join(list, ", ")
}

// A mount comes before those inside it.
func TestMountsInOrder(t *testing.T) {
	h := &container.HostConfig{
		Binds: []string{"/x:/data/sub"},
		Mounts: []mount.Mount{
			{Type: mount.TypeTmpfs, Target: "/data", TmpfsOptions: &mount.TmpfsOptions{SizeBytes: 1 << 20, Mode: 0o1700, Options: [][]string{{"exec"}}}},
		},
		Tmpfs: map[string]string{"/data/sub/run": "size=1m,exec"},
	}
	r := Record{HostConfig: h, Mounts: mounts.Recorded(h)}
	got := r.jailMounts()
	if len(got) != 3 || got[0].Target != "/data" || !slices.Equal(got[0].Options, []string{"size=1048576", "mode=1700", "exec"}) ||
		got[1].Target != "/data/sub" || !slices.Equal(got[2].Options, []string{"size=1m", "exec"}) {
		t.Errorf("mounts = %+v", got)
	}
}
