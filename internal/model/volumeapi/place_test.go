// SPDX-License-Identifier: BSD-2-Clause

package volumeapi

import "testing"

func TestElsewhere(t *testing.T) {
	for _, c := range []struct {
		kind, device, opts string
		want               bool
	}{
		{"", "", "", false},
		{"none", "/srv/data", "bind", false},
		{"ext4", "/dev/sdb1", "", false},
		{"tmpfs", "tmpfs", "size=1m", true},
		{"tmpfs", "/dev/null", "", true},
		{"nfs", ":/export", "addr=10.0.0.1", true},
		{"nfs4", "server:/export", "", true},
		{"cifs", "//server/share", "", true},
	} {
		options := map[string]string{}
		for k, v := range map[string]string{"type": c.kind, "device": c.device, "o": c.opts} {
			if v != "" {
				options[k] = v
			}
		}
		if got := Elsewhere(options); got != c.want {
			t.Errorf("%v: %v", options, got)
		}
	}
}
