// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// awaitNextProbe waits for another probe of a container and checks that it is
// healthy and still the same process.
func awaitNextProbe(d *harness.Daemon, before container.InspectResponse) {
	d.T.Helper()
	since := time.Now()
	now := d.AwaitContainer(15*time.Second, before.ID, "probed again", func(c container.InspectResponse) bool {
		return c.State.Running && c.State.Health != nil && len(c.State.Health.Log) > 0 && c.State.Health.Log[len(c.State.Health.Log)-1].Start.After(since)
	})
	if now.State.Pid != before.State.Pid || now.State.Health.Status != "healthy" {
		d.T.Errorf("container has PID %d and is %s, want PID %d and healthy", now.State.Pid, now.State.Health.Status, before.State.Pid)
	}
}

// awaitNoLeader waits until a manager reports that the cluster has no leader.
func awaitNoLeader(d *harness.Daemon) {
	d.T.Helper()
	harness.Eventually(d.T, 30*time.Second, "the manager reports that there is no leader", func() bool {
		data, err := d.Get("/info")
		return err == nil && strings.Contains(string(data), "the cluster has no leader")
	})
}

// checkReadOnly checks that a manager that cannot change the store still
// answers reads at once and refuses writes in time.
func checkReadOnly(d *harness.Daemon, service string) {
	d.T.Helper()
	for _, read := range [][]string{
		{"service", "ls"}, {"service", "ps", service}, {"service", "inspect", service}, {"node", "ls"}, {"network", "ls"}, {"ps"}, {"info"},
	} {
		start := time.Now()
		if out := d.Docker(read...); read[0] == "service" && !strings.Contains(out, service) {
			d.T.Errorf("docker %s does not list the service: %s", strings.Join(read, " "), out)
		}
		if took := time.Since(start); took > testutil.Scaled(4*time.Second) { // waiting for a leader would take longer
			d.T.Errorf("docker %s took %v, want at most 4s", strings.Join(read, " "), took)
		}
	}
	start := time.Now()
	status, answer := d.Call("POST", "/services/create", harness.ServiceSpec("no", nil))
	if status != 503 || !strings.Contains(string(answer), "try again") {
		d.T.Errorf("write without a majority: %d %s, want 503 and \"try again\"", status, answer)
	}
	if took := time.Since(start); took > testutil.Scaled(15*time.Second) {
		d.T.Errorf("the write was refused after %v, want at most 15s", took)
	}
}

// A manager that is cut off still answers reads, refuses changes, and keeps
// running and probing its tasks. It recovers when it is connected again, and
// after a change of its address.
func TestMinority(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, c := s.Nodes[0], s.Nodes[2]
	s.Join(1, "manager")
	s.Join(2, "manager")
	a.CreateChecked("web", "--replicas", "3")
	harness.Eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.Placement("web")) == 3 })
	harness.Eventually(t, 10*time.Second, "the third manager knows all tasks", func() bool { return len(c.Running("web")) == 3 })
	here := c.OnlyContainer("web")
	s.Cut(2, true)
	awaitNoLeader(c)
	checkReadOnly(c, "web")
	awaitNextProbe(c, here)
	a.Docker("service", "create", "-d", "--name", "meanwhile", "--constraint", "node.id=="+harness.Node(t, a), "app:1", "/app")
	s.Cut(2, false)
	harness.Eventually(t, 30*time.Second, "the manager shows changes again", func() bool {
		out, _, err := c.Try("service", "ls", "--format", "{{.Name}}")
		return err == nil && strings.Contains(out, "meanwhile")
	})
	harness.Eventually(t, 30*time.Second, "the manager accepts changes again", func() bool {
		_, _, err := c.Try("service", "rm", "meanwhile")
		return err == nil
	})

	if !harness.OnLinux(t, "changes an address with ip(8)") {
		return
	}
	c.Term()
	s.In(s.NodeNS(2), "addr", "del", s.Addr(2)+"/24", "dev", "eth0")
	s.In(s.NodeNS(2), "addr", "add", "10.77.0.33/24", "dev", "eth0")
	s.In(s.NodeNS(2), "route", "replace", "default", "via", "10.77.0.254")
	c.Start()
	harness.Eventually(t, 30*time.Second, "the cluster knows the manager's new address", func() bool {
		return a.Docker("node", "inspect", "--format", "{{.ManagerStatus.Addr}} {{.ManagerStatus.Reachability}} {{.Status.State}}", harness.Node(t, c)) ==
			"10.77.0.33:2377 reachable ready"
	})
	c.Docker("service", "scale", "-d", "web=4")
}

// After the permanent loss of two of three managers, `swarm init
// --force-new-cluster` lets the last one continue alone, with its containers
// undisturbed, and accept new nodes. The daemon's option --force-new-cluster
// does the same.
func TestLostQuorum(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 4)
	a, d := s.Nodes[0], s.Nodes[3]
	s.Join(1, "manager")
	s.Join(2, "manager")
	a.CreateChecked("web", "--replicas", "3", "-p", "8080:80")
	harness.Eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.Placement("web")) == 3 })
	lost := []string{harness.Node(t, s.Nodes[1]), harness.Node(t, s.Nodes[2])}
	here, before := a.OnlyContainer("web"), a.Service("web")
	for i := 1; i < 3; i++ {
		s.Nodes[i].Kill()
		s.Cut(i, true)
	}
	awaitNoLeader(a)
	checkReadOnly(a, "web")
	if out := a.Docker("swarm", "init", "--force-new-cluster"); !strings.Contains(out, "is now a manager") {
		t.Errorf("swarm init --force-new-cluster does not confirm: %s", out)
	}
	for _, id := range lost {
		a.Docker("node", "rm", "--force", id)
	}
	harness.Eventually(t, 30*time.Second, "the last node runs all three tasks", func() bool { return a.Placement("web")[harness.Node(t, a)] == 3 })
	if now := a.Service("web"); now.ID != before.ID || now.Version != before.Version {
		t.Errorf("service has ID %s and version %d, want %s and %d", now.ID, now.Version.Index, before.ID, before.Version.Index)
	}
	awaitNextProbe(a, here)
	s.Join(3, "manager")
	if nodes := d.ClusterNodes(); len(nodes) != 2 {
		t.Errorf("nodes are %+v, want 2", nodes)
	}
	d.Docker("service", "scale", "-d", "web=4")
	harness.Eventually(t, 30*time.Second, "four tasks run", func() bool { return len(a.Running("web")) == 4 })

	gone := harness.Node(t, d)
	d.Kill()
	s.Cut(3, true)
	awaitNoLeader(a)
	a.Term()
	a.Extra = append(a.Extra, "--force-new-cluster")
	a.Start()
	a.Docker("node", "rm", "--force", gone)
	harness.Eventually(t, 30*time.Second, "the last node runs all four tasks", func() bool { return a.Placement("web")[harness.Node(t, a)] == 4 })
	awaitNextProbe(a, here)
	harness.Eventually(t, 10*time.Second, "the published port answers", func() bool { _, err := s.Fetch(s.Addr(0) + ":8080"); return err == nil })
}

// A backup of a lost manager can be restored on a machine with another address,
// with the same services, tokens and node ID. An incomplete or damaged backup
// is refused.
func TestBackupRestore(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	s.Join(1, "worker")
	a.CreateChecked("web", "--replicas", "2", "-p", "8080:80")
	harness.Eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.Placement("web")) == 2 })
	file := filepath.Join(a.Dir, "cluster.age")
	if _, stderr, err := a.Client(filepath.Join(harness.Bin, "satl"), nil, "swarm", "backup", file); err != nil || !strings.Contains(stderr, "not encrypted") {
		t.Errorf("backup without a passphrase: %v %s", err, stderr)
	}
	if out, stderr, err := a.Client(filepath.Join(harness.Bin, "satl"), []byte("correct horse\n"), "swarm", "backup", "--passphrase-file", "-", file); err != nil {
		t.Fatalf("satl swarm backup: %v %s%s", err, out, stderr)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("backup file is %v, want mode 0600 (%v)", info, err)
	}
	if _, stderr, err := b.Client(filepath.Join(harness.Bin, "satl"), nil, "swarm", "backup", filepath.Join(b.Dir, "no")); err == nil || !strings.Contains(stderr, "not a swarm manager") {
		t.Errorf("backup on a worker: got %v, want a refusal: %s", err, stderr)
	}
	before, id, tokens := a.Service("web"), harness.Node(t, a), a.Docker("swarm", "join-token", "-q", "manager")
	a.Docker("service", "create", "-d", "--name", "later", "app:1", "/app")
	a.Kill()
	s.Cut(0, true)

	restore := func(file string) (string, error) {
		argv := append(c.InNamespace(c.Program(), "restore", file), c.Flags()...)
		cmd := exec.Command(argv[0], argv[1:]...)
		cmd.Stdin = strings.NewReader("correct horse\n")
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	whole, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if out, err := restore(file); err == nil || !strings.Contains(out, "another satld") {
		t.Errorf("restore while satld runs: want a refusal: %s", out)
	}
	c.Term()
	if out, err := restore(file); err == nil || !strings.Contains(out, "already has the state of a cluster") {
		t.Errorf("restore over an existing cluster: want a refusal: %s", out)
	}
	for _, name := range []string{"raft", "certificates", "cluster.json"} {
		if err := os.RemoveAll(filepath.Join(c.State, name)); err != nil {
			t.Fatal(err)
		}
	}
	part := filepath.Join(a.Dir, "part.age")
	changed := bytes.Clone(whole)
	changed[len(changed)/2] ^= 1
	for _, damage := range [][]byte{whole[:len(whole)/2], changed} {
		if err := os.WriteFile(part, damage, 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := restore(part); err == nil || !strings.Contains(out, part) {
			t.Errorf("restore of a damaged backup: got %v, want a refusal: %s", err, out)
		}
		if left, _ := filepath.Glob(filepath.Join(c.State, "[rc][ae][fr]t*")); len(left) > 0 {
			t.Errorf("the refused restore left %v", left)
		}
	}
	out, err := restore(file)
	if err != nil || !strings.Contains(out, "1 services, 2 nodes") || !strings.Contains(out, id) {
		t.Fatalf("restore: %v %s", err, out)
	}
	c.Start()
	if now := harness.Node(t, c); now != id {
		t.Errorf("node ID is %s, want %s", now, id)
	}
	if now := c.Service("web"); now.ID != before.ID || now.Version != before.Version || c.Docker("service", "ls", "-q") == "" {
		t.Errorf("service has ID %s and version %d, want %s and %d", now.ID, now.Version.Index, before.ID, before.Version.Index)
	}
	if now := c.Docker("swarm", "join-token", "-q", "manager"); now != tokens {
		t.Errorf("manager token is %s, want %s", now, tokens)
	}
	if nodes := c.ClusterNodes(); len(nodes) != 2 {
		t.Errorf("nodes are %+v, want 2", nodes)
	}
	// The manager has a new address, so the worker has to join again.
	old := harness.Node(t, b)
	b.Docker("swarm", "leave")
	b.Docker("swarm", "join", "--token", c.Docker("swarm", "join-token", "-q", "worker"), s.Addr(2)+":2377")
	c.Docker("node", "rm", "--force", old)
	harness.Eventually(t, 60*time.Second, "both tasks run on current nodes", func() bool {
		on := c.Placement("web")
		return on[id]+on[harness.Node(t, b)] == 2 && len(c.Running("web")) == 2
	})
	harness.Eventually(t, 10*time.Second, "the published port answers", func() bool { _, err := s.Fetch(s.Addr(2) + ":8080"); return err == nil })
	if n := len(c.ClusterNodes()); n != 2 {
		t.Errorf("%d nodes, want 2", n)
	}
}

// TestOperations covers the remaining operations on a cluster: refusals, join
// tokens, certificates and placement.
func TestOperations(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 4)
	a, b, c, d := s.Nodes[0], s.Nodes[1], s.Nodes[2], s.Nodes[3]
	s.Join(1, "manager")
	s.Join(2, "worker")
	harness.Eventually(t, 10*time.Second, "all nodes are ready", func() bool {
		return !slices.ContainsFunc(a.ClusterNodes(), func(n harness.ClusterNode) bool { return n.Status != "Ready" })
	})
	a.Refused("This node is already part of a swarm", "swarm", "init")
	a.Refused("participating as a manager", "swarm", "leave")
	a.Refused("is not down and can't be removed", "node", "rm", harness.Node(t, c))
	a.Refused("must be demoted", "node", "rm", "--force", harness.Node(t, b))
	c.Refused("This node is not a swarm manager", "node", "ls")

	// A rotated token replaces the old one.
	old := a.Docker("swarm", "join-token", "-q", "worker")
	if now := b.Docker("swarm", "join-token", "-q", "--rotate", "worker"); now == old || now != a.Docker("swarm", "join-token", "-q", "worker") {
		t.Errorf("token after the rotation is %s, was %s; want a new one, the same on all managers", now, old)
	}
	d.Refused("valid join token is necessary", "swarm", "join", "--token", old, s.Addr(0)+":2377")
	d.Docker("service", "create", "-d", "--name", "own", "app:1", "/app")
	d.Refused("This node is already part of a swarm", "swarm", "join", "--token", a.Docker("swarm", "join-token", "-q", "worker"), s.Addr(0)+":2377")

	// Certificate expiry can be changed. A new certificate authority leaves the
	// tasks undisturbed.
	a.CreateChecked("web", "--mode", "global")
	harness.Eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.Running("web")) == 3 })
	here := c.OnlyContainer("web")
	a.Docker("swarm", "update", "--cert-expiry", "2h")
	harness.Eventually(t, 10*time.Second, "every manager knows the new expiry", func() bool { return strings.Contains(b.Docker("info"), "Expiry Duration: 2 hours") })
	root := a.Docker("swarm", "ca")
	a.Docker("swarm", "ca", "--rotate", "--quiet")
	now := a.Docker("swarm", "ca")
	if now == root {
		t.Error("the certificate authority did not change")
	}
	for i, n := range s.Nodes[:3] {
		harness.Eventually(t, 10*time.Second, fmt.Sprintf("node %d trusts only the new authority", i), func() bool {
			data, err := os.ReadFile(filepath.Join(n.State, "certificates", "swarm-root-ca.crt"))
			return err == nil && strings.TrimSpace(string(data)) == now
		})
	}
	awaitNextProbe(c, here)
	d.Docker("service", "rm", "own")
	s.Join(3, "worker")
	harness.Eventually(t, 30*time.Second, "the new node has a task", func() bool { return len(a.Running("web")) == 4 })
	for _, n := range a.ClusterNodes() {
		if n.Status != "Ready" {
			t.Errorf("node is %+v, want it Ready", n)
		}
	}

	// Tasks are spread over two racks, and a paused node gets none.
	for i, rack := range []string{"1", "2", "2", "2"} {
		a.Docker("node", "update", "--label-add", "rack="+rack, harness.Node(t, s.Nodes[i]))
	}
	a.Docker("node", "update", "--availability", "pause", harness.Node(t, d))
	a.Docker("service", "create", "-d", "--name", "spread", "--replicas", "4", "--placement-pref", "spread=node.labels.rack", "app:1", "/app")
	harness.Eventually(t, 30*time.Second, "the four tasks run", func() bool { return len(a.Running("spread")) == 4 })
	if on := a.Placement("spread"); on[harness.Node(t, a)] != 2 || on[harness.Node(t, d)] != 0 {
		t.Errorf("tasks per node: %v, want 2 on the first and none on the paused one", on)
	}
	if len(a.Running("web")) != 4 {
		t.Error("a paused node lost its old task")
	}
}
