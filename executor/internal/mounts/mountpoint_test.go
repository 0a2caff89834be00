// SPDX-License-Identifier: BSD-2-Clause

package mounts

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
)

func TestMountModes(t *testing.T) {
	for _, tc := range []struct {
		options *mount.BindOptions
		want    string
	}{
		{nil, "rprivate"}, {&mount.BindOptions{Propagation: mount.PropagationRShared}, "rshared"}, {&mount.BindOptions{NonRecursive: true}, "rprivate bind"},
	} {
		m := newMountPoint(mount.Mount{Type: mount.TypeBind, Source: "/a", Target: "/b", BindOptions: tc.options}).JailMount()
		if got := strings.Join(m.Options, " "); got != tc.want {
			t.Errorf("%+v: options %q, want %q", tc.options, got, tc.want)
		}
	}
}
