// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

func addressIn(d *harness.Daemon, container, network string) string {
	addr, _ := harness.Path(d.Inspect("", container), "NetworkSettings", "Networks", network, "IPAddress").(string)
	return addr
}

// Clients on both nodes keep reaching a single replica at the address of its first task, and at the
// virtual IP, while it moves between the nodes and satld restarts.
func TestLearnedAddressesLeadToTheService(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	a, b := s.Nodes[0], s.Nodes[1]
	a.Docker("swarm", "init")
	s.Join(1, "worker")
	a.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	a.Docker("service", "create", "-q", "--name", "web", "--network", "back", "--constraint", "node.role==worker", "--label", "satl.traffic.drain=500ms",
		harness.ProbePath, harness.ProbePort, "--health-interval", "500ms", "--health-timeout", "10s",
		"--update-order", "start-first", "--update-monitor", "500ms", "app:1", "/app")
	learned := addressIn(b, b.Docker("ps", "-q"), "back")
	vips := a.Service("web").Endpoint.VirtualIPs
	if len(vips) != 1 {
		t.Fatalf("virtual IPs: %v", vips)
	}
	vip, _, _ := strings.Cut(vips[0].Addr, "/")
	for _, d := range s.Nodes {
		d.Docker("run", "-d", "--name", "client", "--network", "back", "app:1", "sh", "-c",
			fmt.Sprintf("until timeout %[3]s wget -qO- %[2]s; do :; done; while :; do for a in %[1]s %[2]s; do wget -qO- $a || echo FAILED $a; done; usleep 20000; done", learned, vip, stretchedSeconds(time.Second)))
	}
	answers := func(d *harness.Daemon) {
		t.Helper()
		task := d.Docker("ps", "-q", "--filter", "name=web")
		for _, c := range s.Nodes {
			before := strings.Count(c.Docker("logs", "client"), task)
			harness.Eventually(t, 30*time.Second, "the current task answers", func() bool { return strings.Count(c.Docker("logs", "client"), task) >= before+6 })
		}
	}
	answers(b)
	for _, move := range []struct {
		from, to string
		node     *harness.Daemon
	}{{"worker", "manager", a}, {"manager", "worker", b}} {
		a.Docker("service", "update", "-q", "--constraint-rm", "node.role=="+move.from, "--constraint-add", "node.role=="+move.to, "web")
		harness.Eventually(t, time.Minute, "the old task has ended", func() bool {
			return len(strings.Fields(a.Docker("ps", "-q", "--filter", "name=web")+" "+b.Docker("ps", "-q", "--filter", "name=web"))) == 1
		})
		answers(move.node)
	}
	a.Kill()
	a.Start()
	answers(b)
	for i, d := range s.Nodes {
		if out, stderr, err := d.Try("logs", "client"); err != nil || strings.Contains(out, "FAILED") {
			t.Errorf("node %d: %d requests failed: %v\n%s", i, strings.Count(out, "FAILED"), err, stderr)
		}
	}

	resolves := func(name string) string { return b.Docker("exec", "client", "/app", "-lookup", name) }
	task := addressIn(b, b.Docker("ps", "-q", "--filter", "name=web"), "back")
	if got := resolves("web"); got != task {
		t.Errorf("web resolves to %s, want its task's %s", got, task)
	}
	if out, code := a.Satl("swarm", "update", "--dns-vip"); code != 0 {
		t.Fatal(out)
	}
	harness.Eventually(t, 20*time.Second, "web resolves to its virtual IP", func() bool { return resolves("web") == vip })
	if got := resolves("tasks.web"); got != task {
		t.Errorf("tasks.web resolves to %s, want %s", got, task)
	}

	had := addressIn(b, "client", "back")
	b.Docker("rm", "-f", "client")
	b.Docker("run", "-d", "--name", "client", "--network", "back", "app:1", "/app")
	if got := addressIn(b, "client", "back"); got != had {
		t.Errorf("the recreated container has %s, want %s", got, had)
	}
}

// A new network of either driver gets the subnet of one whose task is still stopping.
func TestSubnetOfRemovedNetwork(t *testing.T) {
	harness.Parallel(t)
	d := harness.NewSite(t, 1).Nodes[0]
	for range 2 {
		d.Docker("network", "create", "-d", "overlay", "--subnet", "172.29.7.0/24", "front")
		d.Docker("service", "create", "-d", "--name", "web", "--network", "front", "--stop-grace-period", "1s", "app:1", "sh", "-c", `trap "" TERM; exec sleep 1000`)
		harness.Eventually(t, time.Minute, "the task runs", func() bool {
			return strings.Contains(d.Docker("service", "ps", "--format", "{{.CurrentState}}", "web"), "Running")
		})
		d.Docker("service", "rm", "web")
		d.Docker("network", "rm", "front")
	}
	d.Docker("network", "create", "--subnet", "172.29.7.0/24", "front")
	d.Docker("run", "-d", "--name", "plain", "--network", "front", "app:1", "/app")
	if got := addressIn(d, "plain", "front"); !strings.HasPrefix(got, "172.29.7.") {
		t.Errorf("the container has the address %q", got)
	}
}

func TestPlainContainerKeepsItsAddress(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "front")
	run := func() {
		d.Docker("run", "-d", "--name", "web", "--network", "front", "--restart", "always", "app:1", "/app")
	}
	run()
	want := addressIn(d, "web", "front")
	for what, do := range map[string]func(){
		"restart":  func() { d.Docker("restart", "web") },
		"recreate": func() { d.Docker("rm", "-f", "web"); run() },
		"crash": func() {
			before := harness.Path(d.Inspect("", "web"), "State", "Pid")
			harness.Signal(t, d.PidOf("web"), syscall.SIGTERM)
			harness.Eventually(t, 30*time.Second, "it runs again", func() bool {
				state := harness.Path(d.Inspect("", "web"), "State")
				return harness.Path(state, "Status") == "running" && harness.Path(state, "Pid") != before
			})
		},
	} {
		if do(); addressIn(d, "web", "front") != want {
			t.Errorf("after a %s: %s, want %s", what, addressIn(d, "web", "front"), want)
		}
	}
}
