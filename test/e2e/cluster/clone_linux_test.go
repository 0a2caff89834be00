// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: changes the addresses of clones and originals with ip(8).

package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

// awaitRefusal waits until a clone and the cluster both name it, and it neither runs tasks nor serves.
func (s webSite) awaitRefusal(clone, original int) {
	s.T.Helper()
	awaitStatus(s.Nodes[clone], 1, "this machine is a clone of the node at "+s.Addr(original))
	harness.Eventually(s.T, time.Minute, "the clone runs and serves nothing", func() bool {
		_, err := s.Fetch(s.Addr(clone) + ":8080")
		return err != nil && s.Nodes[clone].Docker("ps", "-q") == ""
	})
	awaitStatus(s.Nodes[0], 1, fmt.Sprintf("runs at %s, and is refused", s.Addr(clone)))
}

func TestClonesAreRefused(t *testing.T) {
	for _, c := range []struct {
		name     string
		roles    []string
		original int
	}{
		{"worker", []string{"worker"}, 1},
		{"only manager", []string{"worker"}, 0},
		{"one of three managers", []string{"manager", "manager"}, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			harness.Parallel(t)
			s := newWebSite(t, c.roles)
			s.keepsTasks(func() {
				first, second := s.Clone(c.original), s.Clone(c.original)
				s.BootWithoutAddr(first)
				s.SetAddr(first, s.Addr(first))
				s.awaitRefusal(first, c.original)
				s.PowerOff(first)

				// Only the other nodes know where the second one's original is.
				s.SetAddr(c.original, "10.77.0.51")
				s.awaitWhole()
				s.Nodes[second].Start()
				s.awaitRefusal(second, c.original)

				// It stays refused while its original is away.
				s.Nodes[second].Term()
				s.Nodes[c.original].Term()
				s.Nodes[second].Start()
				s.Nodes[c.original].Start()
				s.awaitRefusal(second, c.original)

				s.Nodes[second].ExpectSatl(0, "", "swarm leave --force")
				s.Join(second, "worker")
				if nodes := s.Nodes[0].ClusterNodes(); len(nodes) != s.members+1 {
					t.Errorf("the clone has not become a node of its own: %v", nodes)
				}
			})
		})
	}
}

// A copy that boots while its original is cut off looks like a new address, so the machine that comes second withdraws.
func TestCloneThatComesFirst(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	clone := s.Clone(1)
	s.Cut(1, true)
	s.Nodes[clone].Start()
	harness.Eventually(t, time.Minute, "the copy has the node's session", func() bool {
		return s.Nodes[0].Docker("node", "inspect", "--format", "{{.Status.Addr}}", "n1") == s.Addr(clone)
	})
	s.Cut(1, false)
	s.awaitRefusal(1, clone)

	s.PowerOff(clone)
	nettest.Must(t, os.Remove(filepath.Join(s.Nodes[1].State, "clone-of")))
	s.Nodes[1].Term()
	s.Nodes[1].Start()
	s.awaitWhole()
}
