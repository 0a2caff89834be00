// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"satld/internal/host/finding"
	"satld/jail/cgroup"
	"satld/test/testutil"
)

// The parents of containers' cgroups stay while any daemon creates a container, because
// the runtime creates them first and the container's own cgroups later.
func TestParentsStayForACreate(t *testing.T) {
	if f := cgroup.Check(); !testutil.Privileged() || f.Severity == finding.Failure || f.Severity == finding.Unchecked {
		t.Skip("SKIPPED: needs root and cgroups")
	}
	parent := "/satl-test" + strconv.Itoa(os.Getpid())
	dirs, err := cgroup.At(parent)
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		if err := os.Mkdir(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { os.Remove(dir) })
	}
	left := func() (n int) {
		for _, dir := range dirs {
			if _, err := os.Stat(filepath.Join(dir, "cgroup.procs")); err == nil {
				n++
			}
		}
		return n
	}
	one, two := linuxHost{}.Creating(), linuxHost{}.Creating()
	one()
	RemoveParents(parent)
	if n := left(); n != len(dirs) {
		t.Errorf("%d of %d cgroups remain while a container is created", n, len(dirs))
	}
	two()
	for begun := time.Now(); ; time.Sleep(5 * time.Millisecond) {
		RemoveParents(parent)
		if n := left(); n == 0 {
			return
		} else if testutil.Expired(begun, 20*time.Second) { // other daemons on this machine may create containers
			t.Fatalf("%d cgroups remain", n)
		}
	}
}
