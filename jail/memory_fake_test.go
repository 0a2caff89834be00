// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"context"
	"os"
	"strings"
	"testing"

	"satld/jail/internal/oci"
	"satld/test/fakefreebsd"
)

// The files of a jail are removed even if it does not finish dying.
func TestFilesOfADyingJail(t *testing.T) {
	n := fakeNode(t, func(f *fakefreebsd.Fake) { f.Dying(-1) })
	s := n.withFilesIn(noReaper)
	n.start(s)
	if out := n.tool("mount", "-p"); !strings.Contains(out, n.memory.path(s.ID)) {
		t.Fatalf("the files are not mounted while the jail runs:\n%s", out)
	}
	n.remove(s.ID)
	if there, dying := n.jailed(s.ID); !there || !dying {
		t.Fatalf("the jail exists: %v, is dying: %v", there, dying)
	}
	if out := n.tool("mount", "-p"); strings.Contains(out, n.memory.dir) {
		t.Errorf("still mounted:\n%s", out)
	}
	if entries, err := os.ReadDir(n.memory.dir); err != nil || len(entries) > 0 {
		t.Errorf("files are left: %v, %v", entries, err)
	}
	n.fake().Bury()
	n.gone(s.ID)
}

// A tmpfs that is busy during the deletion is unmounted later.
func TestFilesUnmountFails(t *testing.T) {
	n := newNode(t)
	s := n.withFilesIn(noReaper)
	n.start(s)
	busy, err := os.Open(oci.MemoryPaths(n.memory.path(s.ID), s.Files)[0])
	if err != nil {
		t.Fatal(err)
	}
	n.remove(s.ID)
	if left, err := n.JailRemains(context.Background(), s.ID); !left || err != nil {
		t.Errorf("JailRemains = %v, %v", left, err)
	}
	busy.Close()
	n.gone(s.ID)
}
