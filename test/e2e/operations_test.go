// SPDX-License-Identifier: BSD-2-Clause

package e2e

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

	"satld/test/testutil"
)

// createChecked creates a service of the test server with a probe.
func (d *daemon) createChecked(name string, more ...string) {
	d.t.Helper()
	d.docker(slices.Concat([]string{"service", "create", "-d", "--name", name, probePath, probePort,
		"--health-interval", "1s", "--health-timeout", "10s", "--stop-grace-period", "1s", "--restart-delay", "100ms"}, more, []string{"app:1", "/app"})...)
}

// onlyContainer returns the only container of a service on this node.
func (d *daemon) onlyContainer(service string) container.InspectResponse {
	d.t.Helper()
	ids := strings.Fields(d.docker("ps", "-q", "--no-trunc", "--filter", "name=^/?"+service+`\.`))
	if len(ids) != 1 {
		d.t.Fatalf("containers of %s on this node: %v, want one", service, ids)
	}
	c, _ := d.findContainer(ids[0])
	return c
}

// awaitNextProbe waits for another probe of a container and checks that it is
// healthy and still the same process.
func (d *daemon) awaitNextProbe(before container.InspectResponse) {
	d.t.Helper()
	since := time.Now()
	now := d.awaitContainer(15*time.Second, before.ID, "probed again", func(c container.InspectResponse) bool {
		return c.State.Running && c.State.Health != nil && len(c.State.Health.Log) > 0 && c.State.Health.Log[len(c.State.Health.Log)-1].Start.After(since)
	})
	if now.State.Pid != before.State.Pid || now.State.Health.Status != "healthy" {
		d.t.Errorf("container has PID %d and is %s, want PID %d and healthy", now.State.Pid, now.State.Health.Status, before.State.Pid)
	}
}

// awaitNoLeader waits until a manager reports that the cluster has no leader.
func (d *daemon) awaitNoLeader() {
	d.t.Helper()
	eventually(d.t, 30*time.Second, "the manager reports that there is no leader", func() bool {
		data, err := d.get("/info")
		return err == nil && strings.Contains(string(data), "the cluster has no leader")
	})
}

// checkReadOnly checks that a manager that cannot change the store still
// answers reads at once and refuses writes in time.
func (d *daemon) checkReadOnly(service string) {
	d.t.Helper()
	for _, read := range [][]string{
		{"service", "ls"}, {"service", "ps", service}, {"service", "inspect", service}, {"node", "ls"}, {"network", "ls"}, {"ps"}, {"info"},
	} {
		start := time.Now()
		if out := d.docker(read...); read[0] == "service" && !strings.Contains(out, service) {
			d.t.Errorf("docker %s does not list the service: %s", strings.Join(read, " "), out)
		}
		if took := time.Since(start); took > testutil.Scaled(4*time.Second) { // waiting for a leader would take longer
			d.t.Errorf("docker %s took %v, want at most 4s", strings.Join(read, " "), took)
		}
	}
	start := time.Now()
	status, answer := d.call("POST", "/services/create", serviceSpec("no", nil))
	if status != 503 || !strings.Contains(string(answer), "try again") {
		d.t.Errorf("write without a majority: %d %s, want 503 and \"try again\"", status, answer)
	}
	if took := time.Since(start); took > testutil.Scaled(15*time.Second) {
		d.t.Errorf("the write was refused after %v, want at most 15s", took)
	}
}

// A manager that is cut off still answers reads, refuses changes, and keeps
// running and probing its tasks. It recovers when it is connected again, and
// after a change of its address.
func TestMinority(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	a, c := s.nodes[0], s.nodes[2]
	s.join(1, "manager")
	s.join(2, "manager")
	a.createChecked("web", "--replicas", "3")
	eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.placement("web")) == 3 })
	eventually(t, 10*time.Second, "the third manager knows all tasks", func() bool { return len(c.running("web")) == 3 })
	here := c.onlyContainer("web")
	s.cut(2, true)
	c.awaitNoLeader()
	c.checkReadOnly("web")
	c.awaitNextProbe(here)
	a.docker("service", "create", "-d", "--name", "meanwhile", "--constraint", "node.id=="+node(t, a), "app:1", "/app")
	s.cut(2, false)
	eventually(t, 30*time.Second, "the manager shows changes again", func() bool {
		out, _, err := c.try("service", "ls", "--format", "{{.Name}}")
		return err == nil && strings.Contains(out, "meanwhile")
	})
	eventually(t, 30*time.Second, "the manager accepts changes again", func() bool {
		_, _, err := c.try("service", "rm", "meanwhile")
		return err == nil
	})

	c.term()
	s.in(s.nodeNS(2), "addr", "del", s.addr(2)+"/24", "dev", "eth0")
	s.in(s.nodeNS(2), "addr", "add", "10.77.0.33/24", "dev", "eth0")
	s.in(s.nodeNS(2), "route", "replace", "default", "via", "10.77.0.254")
	c.start()
	eventually(t, 30*time.Second, "the cluster knows the manager's new address", func() bool {
		return a.docker("node", "inspect", "--format", "{{.ManagerStatus.Addr}} {{.ManagerStatus.Reachability}} {{.Status.State}}", node(t, c)) ==
			"10.77.0.33:2377 reachable ready"
	})
	c.docker("service", "scale", "-d", "web=4")
}

// After the permanent loss of two of three managers, `swarm init
// --force-new-cluster` lets the last one continue alone, with its containers
// undisturbed, and accept new nodes. The daemon's option --force-new-cluster
// does the same.
func TestLostQuorum(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4)
	a, d := s.nodes[0], s.nodes[3]
	s.join(1, "manager")
	s.join(2, "manager")
	a.createChecked("web", "--replicas", "3", "-p", "8080:80")
	eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.placement("web")) == 3 })
	lost := []string{node(t, s.nodes[1]), node(t, s.nodes[2])}
	here, before := a.onlyContainer("web"), a.service("web")
	for i := 1; i < 3; i++ {
		s.nodes[i].kill()
		s.cut(i, true)
	}
	a.awaitNoLeader()
	a.checkReadOnly("web")
	if out := a.docker("swarm", "init", "--force-new-cluster"); !strings.Contains(out, "is now a manager") {
		t.Errorf("swarm init --force-new-cluster does not confirm: %s", out)
	}
	for _, id := range lost {
		a.docker("node", "rm", "--force", id)
	}
	eventually(t, 30*time.Second, "the last node runs all three tasks", func() bool { return a.placement("web")[node(t, a)] == 3 })
	if now := a.service("web"); now.ID != before.ID || now.Version != before.Version {
		t.Errorf("service has ID %s and version %d, want %s and %d", now.ID, now.Version.Index, before.ID, before.Version.Index)
	}
	a.awaitNextProbe(here)
	s.join(3, "manager")
	if nodes := d.clusterNodes(); len(nodes) != 2 {
		t.Errorf("nodes are %+v, want 2", nodes)
	}
	d.docker("service", "scale", "-d", "web=4")
	eventually(t, 30*time.Second, "four tasks run", func() bool { return len(a.running("web")) == 4 })

	gone := node(t, d)
	d.kill()
	s.cut(3, true)
	a.awaitNoLeader()
	a.term()
	a.extra = append(a.extra, "--force-new-cluster")
	a.start()
	a.docker("node", "rm", "--force", gone)
	eventually(t, 30*time.Second, "the last node runs all four tasks", func() bool { return a.placement("web")[node(t, a)] == 4 })
	a.awaitNextProbe(here)
	eventually(t, 10*time.Second, "the published port answers", func() bool { _, err := s.fetch(s.addr(0) + ":8080"); return err == nil })
}

// A backup of a lost manager can be restored on a machine with another address,
// with the same services, tokens and node ID. An incomplete or damaged backup
// is refused.
func TestBackupRestore(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	a, b, c := s.nodes[0], s.nodes[1], s.nodes[2]
	s.join(1, "worker")
	a.createChecked("web", "--replicas", "2", "-p", "8080:80")
	eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.placement("web")) == 2 })
	file := filepath.Join(a.dir, "cluster.age")
	if _, stderr, err := a.client(filepath.Join(bin, "satl"), nil, "swarm", "backup", file); err != nil || !strings.Contains(stderr, "not encrypted") {
		t.Errorf("backup without a passphrase: %v %s", err, stderr)
	}
	if out, stderr, err := a.client(filepath.Join(bin, "satl"), []byte("correct horse\n"), "swarm", "backup", "--passphrase-file", "-", file); err != nil {
		t.Fatalf("satl swarm backup: %v %s%s", err, out, stderr)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("backup file is %v, want mode 0600 (%v)", info, err)
	}
	if _, stderr, err := b.client(filepath.Join(bin, "satl"), nil, "swarm", "backup", filepath.Join(b.dir, "no")); err == nil || !strings.Contains(stderr, "not a swarm manager") {
		t.Errorf("backup on a worker: got %v, want a refusal: %s", err, stderr)
	}
	before, id, tokens := a.service("web"), node(t, a), a.docker("swarm", "join-token", "-q", "manager")
	a.docker("service", "create", "-d", "--name", "later", "app:1", "/app")
	a.kill()
	s.cut(0, true)

	restore := func(file string) (string, error) {
		args := append([]string{"--net=" + netnsDir + c.netns, "--", filepath.Join(bin, "satld"), "restore", file}, c.flags()...)
		cmd := exec.Command("nsenter", args...)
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
	c.term()
	if out, err := restore(file); err == nil || !strings.Contains(out, "already has the state of a cluster") {
		t.Errorf("restore over an existing cluster: want a refusal: %s", out)
	}
	for _, name := range []string{"raft", "certificates", "cluster.json"} {
		if err := os.Rename(filepath.Join(c.state, name), filepath.Join(c.dir, name)); err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	part := filepath.Join(a.dir, "part.age")
	changed := bytes.Clone(whole)
	changed[len(changed)/2] ^= 1
	for _, damage := range [][]byte{whole[:len(whole)/2], changed} {
		if err := os.WriteFile(part, damage, 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := restore(part); err == nil || !strings.Contains(out, part) {
			t.Errorf("restore of a damaged backup: got %v, want a refusal: %s", err, out)
		}
		if left, _ := filepath.Glob(filepath.Join(c.state, "[rc][ae][fr]t*")); len(left) > 0 {
			t.Errorf("the refused restore left %v", left)
		}
	}
	out, err := restore(file)
	if err != nil || !strings.Contains(out, "1 services, 2 nodes") || !strings.Contains(out, id) {
		t.Fatalf("restore: %v %s", err, out)
	}
	c.start()
	if now := node(t, c); now != id {
		t.Errorf("node ID is %s, want %s", now, id)
	}
	if now := c.service("web"); now.ID != before.ID || now.Version != before.Version || c.docker("service", "ls", "-q") == "" {
		t.Errorf("service has ID %s and version %d, want %s and %d", now.ID, now.Version.Index, before.ID, before.Version.Index)
	}
	if now := c.docker("swarm", "join-token", "-q", "manager"); now != tokens {
		t.Errorf("manager token is %s, want %s", now, tokens)
	}
	if nodes := c.clusterNodes(); len(nodes) != 2 {
		t.Errorf("nodes are %+v, want 2", nodes)
	}
	// The manager has a new address, so the worker has to join again.
	old := node(t, b)
	b.docker("swarm", "leave")
	b.docker("swarm", "join", "--token", c.docker("swarm", "join-token", "-q", "worker"), s.addr(2)+":2377")
	c.docker("node", "rm", "--force", old)
	eventually(t, 60*time.Second, "both tasks run on current nodes", func() bool {
		on := c.placement("web")
		return on[id]+on[node(t, b)] == 2 && len(c.running("web")) == 2
	})
	eventually(t, 10*time.Second, "the published port answers", func() bool { _, err := s.fetch(s.addr(2) + ":8080"); return err == nil })
	if n := len(c.clusterNodes()); n != 2 {
		t.Errorf("%d nodes, want 2", n)
	}
}

// TestOperations covers the remaining operations on a cluster: refusals, join
// tokens, certificates and placement.
func TestOperations(t *testing.T) {
	t.Parallel()
	s := newSite(t, 4)
	a, b, c, d := s.nodes[0], s.nodes[1], s.nodes[2], s.nodes[3]
	s.join(1, "manager")
	s.join(2, "worker")
	eventually(t, 10*time.Second, "all nodes are ready", func() bool {
		return !slices.ContainsFunc(a.clusterNodes(), func(n clusterNode) bool { return n.Status != "Ready" })
	})
	a.refused("This node is already part of a swarm", "swarm", "init")
	a.refused("participating as a manager", "swarm", "leave")
	a.refused("is not down and can't be removed", "node", "rm", node(t, c))
	a.refused("must be demoted", "node", "rm", "--force", node(t, b))
	c.refused("This node is not a swarm manager", "node", "ls")

	// A rotated token replaces the old one.
	old := a.docker("swarm", "join-token", "-q", "worker")
	if now := b.docker("swarm", "join-token", "-q", "--rotate", "worker"); now == old || now != a.docker("swarm", "join-token", "-q", "worker") {
		t.Errorf("token after the rotation is %s, was %s; want a new one, the same on all managers", now, old)
	}
	d.refused("valid join token is necessary", "swarm", "join", "--token", old, s.addr(0)+":2377")
	d.docker("service", "create", "-d", "--name", "own", "app:1", "/app")
	d.refused("This node is already part of a swarm", "swarm", "join", "--token", a.docker("swarm", "join-token", "-q", "worker"), s.addr(0)+":2377")

	// Certificate expiry can be changed. A new certificate authority leaves the
	// tasks undisturbed.
	a.createChecked("web", "--mode", "global")
	eventually(t, 30*time.Second, "every node has a task", func() bool { return len(a.running("web")) == 3 })
	here := c.onlyContainer("web")
	a.docker("swarm", "update", "--cert-expiry", "2h")
	eventually(t, 10*time.Second, "every manager knows the new expiry", func() bool { return strings.Contains(b.docker("info"), "Expiry Duration: 2 hours") })
	root := a.docker("swarm", "ca")
	a.docker("swarm", "ca", "--rotate", "--quiet")
	now := a.docker("swarm", "ca")
	if now == root {
		t.Error("the certificate authority did not change")
	}
	for i, n := range s.nodes[:3] {
		eventually(t, 10*time.Second, fmt.Sprintf("node %d trusts only the new authority", i), func() bool {
			data, err := os.ReadFile(filepath.Join(n.state, "certificates", "swarm-root-ca.crt"))
			return err == nil && strings.TrimSpace(string(data)) == now
		})
	}
	c.awaitNextProbe(here)
	d.docker("service", "rm", "own")
	s.join(3, "worker")
	eventually(t, 30*time.Second, "the new node has a task", func() bool { return len(a.running("web")) == 4 })
	for _, n := range a.clusterNodes() {
		if n.Status != "Ready" {
			t.Errorf("node is %+v, want it Ready", n)
		}
	}

	// Tasks are spread over two racks, and a paused node gets none.
	for i, rack := range []string{"1", "2", "2", "2"} {
		a.docker("node", "update", "--label-add", "rack="+rack, node(t, s.nodes[i]))
	}
	a.docker("node", "update", "--availability", "pause", node(t, d))
	a.docker("service", "create", "-d", "--name", "spread", "--replicas", "4", "--placement-pref", "spread=node.labels.rack", "app:1", "/app")
	eventually(t, 30*time.Second, "the four tasks run", func() bool { return len(a.running("spread")) == 4 })
	if on := a.placement("spread"); on[node(t, a)] != 2 || on[node(t, d)] != 0 {
		t.Errorf("tasks per node: %v, want 2 on the first and none on the paused one", on)
	}
	if len(a.running("web")) != 4 {
		t.Error("a paused node lost its old task")
	}
}
