// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"slices"
	"testing"

	"satld/internal/host/mounttable"
)

func TestNullfsCopies(t *testing.T) {
	const root = "/var/db/satl/builds/a/root"
	got := nullfsCopies([]mounttable.Mount{
		{From: root, On: "/tmp/buildkit-mount1"},
		{From: "/another/daemon/builds/a/root", On: "/tmp/buildkit-mount2"},
		{From: root, On: "/mnt"},
	}, []string{root})
	if want := []string{"/tmp/buildkit-mount1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
