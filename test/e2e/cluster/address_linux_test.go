// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: changes the addresses of nodes with ip(8).

package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
)

// keepsTasks checks that no task is replaced during f.
func (s webSite) keepsTasks(f func()) {
	s.T.Helper()
	containers := func() (ids []string) {
		for _, d := range s.Nodes[:s.members] {
			ids = append(ids, d.OnlyContainer("web").ID)
		}
		return ids
	}
	before := containers()
	f()
	if after := containers(); !slices.Equal(before, after) {
		s.T.Errorf("the containers were %v, and are %v", before, after)
	}
}

func TestAddressesChange(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	manager, worker := s.Nodes[0], s.Nodes[1]
	manager.Docker("network", "create", "-d", "overlay", "--opt", "encrypted", "secret")
	manager.CreateChecked("vault", "--constraint", "node.role==worker", "-p", "8081:80", "--network", "secret")
	manager.CreateChecked("client", "--constraint", "node.role==manager", "--network", "secret")
	awaitWhole := func() {
		t.Helper()
		s.awaitWhole()
		harness.Eventually(t, time.Minute, "the encrypted network works", func() bool {
			_, err := s.Fetch(s.Addr(0) + ":8081")
			return err == nil
		})
	}
	awaitWhole()
	s.keepsTasks(func() {
		s.SetAddr(1, "10.77.0.52")
		awaitWhole()
		s.SetAddr(0, "10.77.0.51")
		awaitWhole()

		// The worker misses a change, which happens while the manager's daemon is stopped.
		worker.Term()
		manager.Term()
		s.SetAddr(0, "10.77.0.61")
		manager.Start()
		worker.Start()
		awaitWhole()
	})

	// If both change at once, the worker has to be told.
	s.DropAddr(0)
	s.SetAddr(1, "10.77.0.72")
	s.SetAddr(0, "10.77.0.71")
	awaitStatus(worker, 1, "no leader")
	s.Join(1, "worker")
	awaitWhole()
}

func TestAddressesOfManagersChange(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"manager", "manager"})
	s.keepsTasks(func() {
		s.SetAddr((s.Leader(-1)+1)%3, "10.77.0.51")
		s.awaitWhole()
		s.SetAddr(s.Leader(-1), "10.77.0.52")
		s.awaitWhole()
	})

	// No majority is left at the addresses that raft has.
	leader := s.Leader(-1)
	s.SetAddr((leader+1)%3, "10.77.0.61")
	s.SetAddr((leader+2)%3, "10.77.0.62")
	s.awaitWhole()
}

func TestLateDHCP(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	for _, addr := range []string{s.Addr(0), "10.77.0.51"} {
		s.PowerOff(0)
		s.PowerOff(1)
		for i, d := range s.Nodes {
			s.BootWithoutAddr(i)
			if got := d.Docker("info", "--format", "{{.Swarm.NodeAddr}}"); got != s.Addr(i) {
				t.Errorf("without an address, node %d advertises %s, want its last one", i, got)
			}
		}
		for i, d := range s.Nodes {
			awaitStatus(d, 1, "does not have its address "+s.Addr(i))
		}
		s.SetAddr(0, addr)
		s.SetAddr(1, s.Addr(1))
		s.awaitWhole()
	}
}

// While the cluster's interface has no address, the default route leads to another network.
func TestLateDHCPWithTwoInterfaces(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	worker, ns := s.Nodes[1], s.NodeNS(1)
	const public, alias = "10.76.0.2", "10.77.0.52"
	worker.Term()
	s.In(ns, "link", "add", "public", "up", "type", "veth", "peer", "name", "nowhere")
	s.In(ns, "link", "set", "nowhere", "up")
	s.In(ns, "addr", "add", public+"/24", "dev", "public")
	s.In(ns, "route", "add", "default", "via", "10.76.0.1", "metric", "100")
	s.In(ns, "addr", "add", alias+"/24", "dev", "eth0")
	worker.Start()
	s.awaitWhole()

	worker.Term()
	s.BootWithoutAddr(1)
	awaitStatus(worker, 1, "does not have its address "+s.Addr(1))
	harness.Eventually(t, time.Minute, "the worker has missed its manager for a while", func() bool {
		return strings.Contains(worker.FullLog(), "cannot read the directory of any manager")
	})
	s.SetAddr(1, alias) // a spare address too, but one that works
	s.awaitWhole()
	if strings.Contains(worker.FullLog(), public+":2377") {
		t.Errorf("the worker has advertised %s, which leads to no node", public)
	}
}

// The address of both machines' default routes leads nowhere.
func TestJoinWithTwoAddresses(t *testing.T) {
	harness.Parallel(t)
	s := webSite{harness.NewSite(t, 0), 2}
	for i := range s.members {
		d := s.AddNode("--node-name", fmt.Sprint("n", i))
		advertises := func(addr string) bool { return d.Docker("info", "--format", "{{.Swarm.NodeAddr}}") == addr }
		s.PowerOff(i)
		s.BootWithoutAddr(i)
		if !advertises("127.0.0.1") {
			t.Errorf("node %d advertises an address before it has one", i)
		}
		first := fmt.Sprintf("10.76.%d.1", i)
		s.In(s.NodeNS(i), "addr", "add", first+"/24", "dev", "lo")
		s.SetAddr(i, s.Addr(i))
		s.In(s.NodeNS(i), "route", "replace", "default", "via", "10.77.0.254", "src", first)
		harness.Eventually(t, time.Minute, "the node takes its first address", func() bool { return advertises(first) })
	}
	manager, worker := s.Nodes[0], s.Nodes[1]

	const firewall = "tcp dport 2377 drop"
	setDropRules(s.Site, 1, firewall)
	token := manager.Docker("swarm", "join-token", "-q", "worker")
	worker.Refused("cannot reach this node at "+s.Addr(1)+":2377", "swarm", "join", "--token", token, s.Addr(0)+":2377")
	if nodes := manager.ClusterNodes(); len(nodes) != 1 {
		t.Errorf("the failed join has left a node: %v", nodes)
	}
	setDropRules(s.Site, 1)
	s.Join(1, "worker")
	s.awaitAddresses()
	s.deploy()

	setDropRules(s.Site, 1, firewall)
	awaitStatus(manager, 1, "node n1 is ready, but cannot be reached at "+s.Addr(1)+":2377")
	setDropRules(s.Site, 1)
	s.awaitWhole()
}

func TestWorkerKeepsAddressThatWorks(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	manager, worker := s.Nodes[0], s.Nodes[1]
	manager.Term()
	manager.Extra = append(manager.Extra, "--advertise-addr", "10.77.0.99")
	manager.Start()
	awaitStatus(manager, 1, "node n0 is ready, but cannot be reached at 10.77.0.99:2377")
	worker.Term()
	worker.Start()
	manager.CreateChecked("late", "--constraint", "node.role==worker")
	harness.Eventually(t, time.Minute, "the worker gets a new task", func() bool { return len(manager.Running("late")) == 1 })
}

func TestAdvertisedInterfaceIsFollowed(t *testing.T) {
	harness.Parallel(t)
	s := webSite{harness.NewSite(t, 1, "--node-name", "n0", "--advertise-addr", "eth0"), 2}
	token := s.Nodes[0].Docker("swarm", "join-token", "-q", "worker")
	s.AddNode("--node-name", "n1").Docker("swarm", "join", "--advertise-addr", "eth0", "--token", token, s.Addr(0))
	s.deploy()
	s.SetAddr(1, "10.77.0.52")
	s.awaitWhole()
	s.PowerOff(0)
	s.BootWithoutAddr(0)
	s.SetAddr(0, "10.77.0.51")
	s.awaitWhole()
}

func TestWorkerFollowsRestoredManager(t *testing.T) {
	harness.Parallel(t)
	s := newWebSite(t, []string{"worker"})
	manager, backup := s.Nodes[0], filepath.Join(t.TempDir(), "backup")
	manager.ExpectSatl(0, "", "swarm backup "+backup)
	manager.Term()
	for _, name := range []string{"raft", "certificates", "cluster.json"} {
		nettest.Must(t, os.RemoveAll(filepath.Join(manager.State, name)))
	}
	s.SetAddr(0, "10.77.0.51")
	if out, err := exec.Command(manager.Program(), "restore", "--state-dir", manager.State, backup).CombinedOutput(); err != nil {
		t.Fatalf("satld restore: %v: %s", err, out)
	}
	manager.Start()
	s.awaitWhole()
}
