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

// nodeGroup is a cgroup for a daemon and its containers, which stands for their machine.
type nodeGroup struct{ dir string }

// newNodeGroup creates a nodeGroup in the hierarchy at root.
func newNodeGroup(t *testing.T, root string) nodeGroup {
	t.Helper()
	dir, err := os.MkdirTemp(root, "satl-e2e-")
	if err != nil {
		t.Skipf("SKIPPED: cannot create a cgroup: %v", err)
	}
	g := nodeGroup{dir}
	t.Cleanup(func() { g.remove(t) })
	return g
}

func (g nodeGroup) path() string      { return "/" + filepath.Base(g.dir) }
func (g nodeGroup) daemonDir() string { return filepath.Join(g.dir, "satld") }

// Flag returns the flag with which a daemon creates its containers in g.
func (g nodeGroup) Flag() string { return "--cgroup-parent=" + g.path() }

// Confine restarts a daemon, so that it shares g with its shim and its future containers.
func (g nodeGroup) Confine(d *Daemon) {
	d.T.Helper()
	d.Term()
	d.Cgroup, d.Extra = g.daemonDir(), append(slices.Clone(d.Extra), g.Flag())
	d.Start()
	for _, pid := range ProcessesOf(d.State + "/jail") { // the shim may have stayed
		err := os.WriteFile(filepath.Join(d.Cgroup, "cgroup.procs"), []byte(strconv.Itoa(pid)), 0)
		if err != nil && ProcessAlive(pid) {
			d.T.Fatal(err)
		}
	}
}

func (g nodeGroup) remove(t *testing.T) {
	dirs, err := cgroup.At(g.path()) // the runtime has created it in each hierarchy
	nettest.Must(t, err)
	for _, dir := range append([]string{g.daemonDir()}, dirs...) {
		Eventually(t, 10*time.Second, dir+" can be removed", func() bool {
			err := os.Remove(dir)
			return err == nil || os.IsNotExist(err)
		})
	}
}
