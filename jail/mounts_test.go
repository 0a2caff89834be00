// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"os"
	"slices"
	"testing"

	"satld/internal/bsdsys"
	"satld/test/fakefreebsd/toolkernel"
)

func TestOrphanPoints(t *testing.T) {
	b, err := os.ReadFile("../testdata/freebsd/mount-p-jails.txt")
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

func TestFindJail(t *testing.T) {
	all := []bsdsys.Jail{{ID: 1, Name: "web"}, {ID: 7, Name: "a-2", Dying: true}, {ID: 9, Name: "a-2"}}
	if j, ok := findJail(all, "a-2"); !ok || j.ID != 9 {
		t.Errorf("a live jail does not take precedence: %+v", j)
	}
	if _, ok := findJail(all, "a"); ok {
		t.Error("findJail accepts part of a name")
	}
}
