// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
)

// An accepted entry of Binds is mounted below the container's root, is read-only exactly if it
// says so, and shows a path of the host only if it names an absolute one.
func FuzzParseBind(f *testing.F) {
	for _, raw := range []string{"/data", "db:/data:ro,nocopy", "/etc/../srv:/a/../b:rw,Z,rshared", "/a:ro", "a:/b:ro,rw", "../a:/.."} {
		f.Add(raw, "")
	}
	f.Fuzz(func(t *testing.T, raw, driver string) {
		m, err := parseBind(raw, driver)
		if err != nil {
			return
		}
		if to := m.Destination; !path.IsAbs(to) || to == "/" || to != path.Clean(to) {
			t.Errorf("destination %q", to)
		}
		parts := strings.Split(raw, ":")
		if readOnly := len(parts) == 3 && slices.Contains(strings.Split(parts[2], ","), "ro"); m.RW == readOnly {
			t.Errorf("writable: %t", m.RW)
		}
		if len(parts) > 1 && path.IsAbs(raw) {
			if m.Type != mount.TypeBind || m.Source != path.Clean(parts[0]) || m.Name != "" {
				t.Errorf("not a bind mount of %q: %+v", parts[0], m)
			}
		} else if m.Type != mount.TypeVolume || m.Source != "" || m.Name == "" || m.Anonymous != (len(parts) == 1) {
			t.Errorf("not a volume: %+v", m)
		}
	})
}
