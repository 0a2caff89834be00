// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/jail/internal/oci"
	"satld/test/fakefreebsd/toolkernel"
)

func TestOrphanPoints(t *testing.T) {
	b, err := os.ReadFile("../../../testdata/freebsd/mount-p-jails.txt")
	if err != nil {
		t.Fatal(err)
	}
	mounts, err := toolkernel.ParseMounts(string(b))
	if err != nil {
		t.Fatal(err)
	}
	const roots = "/var/db/satl/containers"
	orphans := orphanPoints(mounts, roots, func(id string) bool { return id == "1q8c" })
	if want := []string{roots + "/2e28/rootfs/dev/fd", roots + "/2e28/rootfs/dev"}; !slices.Equal(orphans, want) {
		t.Errorf("orphans %q, want %q: no data set, no root, nothing outside a root", orphans, want)
	}
}

// A system that copies files instead of mounting them gets no secrets.
func TestFilesAreCopied(t *testing.T) {
	s := oci.Spec{ID: "x", Files: []oci.File{{Target: "/run/secrets/a"}, {Target: "/b"}}}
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
