// SPDX-License-Identifier: BSD-2-Clause

//go:build fakefreebsd

package jail

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/bsdsys"
	"satld/internal/command"
	"satld/test/fakefreebsd"
	"satld/test/fakefreebsd/toolkernel"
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
	busy, err := os.Open(memoryPaths(n.memory.path(s.ID), s.Files)[0])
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

// A system that copies files instead of mounting them gets no secrets.
func TestFilesAreCopied(t *testing.T) {
	s := Spec{ID: "x", Files: []File{{Target: "/run/secrets/a"}, {Target: "/b"}}}
	table := "zroot/satl\t\t/var/db/satl\tzfs\trw\t0 0\ntmpfs\t\t\t/var/db/satl/jail/memory/x tmpfs\trw\t0 0\n" +
		"/var/db/satl/jail/memory/x/0 /var/db/satl/containers/x/rootfs/run/secrets/a nullfs\tro\t0 0\n"
	m := jailMemory{dir: "/var/db/satl/jail/memory"}
	defer func(k bsdsys.Kernel) { bsdsys.Host = k }(bsdsys.Host)
	bsdsys.Host = toolkernel.New(func(context.Context, command.Command) (string, error) { return table, nil })
	if err := m.checkMounted(context.Background(), s); !errdefs.IsNotImplemented(err) || !strings.Contains(err.Error(), "would copy /b to a disk") {
		t.Errorf("unexpected error %v", err)
	}
	s.Files = s.Files[:1]
	if err := m.checkMounted(context.Background(), s); err != nil {
		t.Error(err)
	}
}
