// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"satld/jail/cgroup"
	"satld/test/nettest"
)

// Memory is a cgroup that stands for the memory of a small machine.
type Memory struct{ dir string }

// NewMemory returns a Memory of a size such as "256M". Call it before the daemon is created, so that it is removed afterwards.
func NewMemory(t *testing.T, size string) Memory {
	t.Helper()
	RequireTools(t)
	root, limit, swap := "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness"
	if _, err := os.Stat(filepath.Join(root, limit)); err != nil { // cgroup v2
		root, limit, swap = "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	}
	dir, err := os.MkdirTemp(root, "satl-e2e-")
	if err != nil {
		t.Skipf("SKIPPED: cannot create a cgroup: %v", err)
	}
	m := Memory{dir}
	t.Cleanup(func() { m.remove(t) })
	if err := os.WriteFile(filepath.Join(dir, limit), []byte(size), 0); err != nil {
		t.Skipf("SKIPPED: cannot limit memory: %v", err)
	}
	if err := os.WriteFile(filepath.Join(dir, swap), []byte("0"), 0); err != nil {
		t.Logf("swap is not limited: %v", err)
	}
	nettest.Must(t, os.Mkdir(m.daemonDir(), 0o755))
	return m
}

func (m Memory) path() string      { return "/" + filepath.Base(m.dir) }
func (m Memory) daemonDir() string { return filepath.Join(m.dir, "satld") }

// Flag returns the flag with which a daemon creates its containers in m.
func (m Memory) Flag() string { return "--cgroup-parent=" + m.path() }

// Confine restarts a daemon, so that it shares m with its shim and its future containers. What it writes to a tmpfs counts too.
func (m Memory) Confine(d *Daemon) {
	d.T.Helper()
	d.Term()
	d.Cgroup, d.Extra = m.daemonDir(), append(slices.Clone(d.Extra), m.Flag())
	d.Start()
	for _, pid := range ProcessesOf(d.State + "/jail") { // the shim may have stayed
		err := os.WriteFile(filepath.Join(d.Cgroup, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
		if err != nil && ProcessAlive(pid) {
			d.T.Fatal(err)
		}
	}
}

func (m Memory) remove(t *testing.T) {
	dirs, err := cgroup.At(m.path()) // the runtime has created it in each hierarchy
	nettest.Must(t, err)
	for _, dir := range append([]string{m.daemonDir()}, dirs...) {
		Eventually(t, 10*time.Second, dir+" can be removed", func() bool {
			err := os.Remove(dir)
			return err == nil || os.IsNotExist(err)
		})
	}
}

// Hog returns a script that starts workers of 8 MB each, and then sleeps. Each is smaller than satld, as in php-fpm.
func Hog(workers int) string {
	return "for i in $(seq " + strconv.Itoa(workers) + "); do dd if=/dev/zero bs=8M count=1 | sleep 100000 & done; exec sleep 100000"
}
