// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"satld/test/nettest"
)

// Memory is a cgroup that stands for the memory of a small machine. What its processes write to a tmpfs counts too.
type Memory struct{ nodeGroup }

// NewMemory returns a Memory of a size such as "256M". Call it before the daemon is created, so that it is removed afterwards.
func NewMemory(t *testing.T, size string) Memory {
	t.Helper()
	RequireTools(t)
	root, limit, swap := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
	if _, err := os.Stat(filepath.Join(root, limit)); err != nil { // cgroup v2
		root, limit, swap = "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	}
	m := Memory{newNodeGroup(t, root)}
	if err := os.WriteFile(filepath.Join(m.dir, limit), []byte(size), 0); err != nil {
		t.Skipf("SKIPPED: cannot limit memory: %v", err)
	}
	if err := os.WriteFile(filepath.Join(m.dir, swap), []byte("0"), 0); err != nil {
		t.Logf("swap is not limited: %v", err)
	}
	nettest.Must(t, os.Mkdir(m.daemonDir(), 0o755))
	return m
}

// Hog returns a script that starts workers of 8 MB each, and then sleeps. Each is smaller than satld, as in php-fpm.
func Hog(workers int) string {
	return "for i in $(seq " + strconv.Itoa(workers) + "); do dd if=/dev/zero bs=8M count=1 | sleep 100000 & done; exec sleep 100000"
}
