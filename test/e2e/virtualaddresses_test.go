// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func (d *daemon) addressIn(container, network string) string {
	addr, _ := path(d.inspect("", container), "NetworkSettings", "Networks", network, "IPAddress").(string)
	return addr
}

// Clients on both nodes keep reaching a single replica at the address of its first task, and at the
// virtual IP, while it moves between the nodes and satld restarts.
func TestLearnedAddressesLeadToTheService(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	a, b := s.nodes[0], s.nodes[1]
	a.docker("swarm", "init", "--advertise-addr", s.addr(0))
	s.join(1, "worker")
	a.docker("network", "create", "-d", "overlay", "--attachable", "back")
	a.docker("service", "create", "-q", "--name", "web", "--network", "back", "--constraint", "node.role==worker", "--label", "satl.traffic.drain=500ms",
		probePath, probePort, "--health-interval", "500ms", "--health-timeout", "10s",
		"--update-order", "start-first", "--update-monitor", "500ms", "app:1", "/app")
	learned := b.addressIn(b.docker("ps", "-q"), "back")
	vips := a.service("web").Endpoint.VirtualIPs
	if len(vips) != 1 {
		t.Fatalf("virtual IPs: %v", vips)
	}
	vip, _, _ := strings.Cut(vips[0].Addr, "/")
	for _, d := range s.nodes {
		d.docker("run", "-d", "--name", "client", "--network", "back", "app:1", "sh", "-c",
			fmt.Sprintf("until timeout 1 wget -qO- %[2]s; do :; done; while :; do for a in %[1]s %[2]s; do wget -qO- $a || echo FAILED $a; done; usleep 20000; done", learned, vip))
	}
	answers := func(d *daemon) {
		t.Helper()
		task := d.docker("ps", "-q", "--filter", "name=web")
		for _, c := range s.nodes {
			before := strings.Count(c.docker("logs", "client"), task)
			eventually(t, 30*time.Second, "the current task answers", func() bool { return strings.Count(c.docker("logs", "client"), task) >= before+6 })
		}
	}
	answers(b)
	for _, move := range []struct {
		from, to string
		node     *daemon
	}{{"worker", "manager", a}, {"manager", "worker", b}} {
		a.docker("service", "update", "-q", "--constraint-rm", "node.role=="+move.from, "--constraint-add", "node.role=="+move.to, "web")
		eventually(t, time.Minute, "the old task has ended", func() bool {
			return len(strings.Fields(a.docker("ps", "-q", "--filter", "name=web")+" "+b.docker("ps", "-q", "--filter", "name=web"))) == 1
		})
		answers(move.node)
	}
	a.kill()
	a.start()
	answers(b)
	for i, d := range s.nodes {
		if out, stderr, err := d.try("logs", "client"); err != nil || strings.Contains(out, "FAILED") {
			t.Errorf("node %d: %d requests failed: %v\n%s", i, strings.Count(out, "FAILED"), err, stderr)
		}
	}

	resolves := func(name string) string { return b.docker("exec", "client", "/app", "-lookup", name) }
	task := b.addressIn(b.docker("ps", "-q", "--filter", "name=web"), "back")
	if got := resolves("web"); got != task {
		t.Errorf("web resolves to %s, want its task's %s", got, task)
	}
	if out, code := a.satl("swarm", "update", "--dns-vip"); code != 0 {
		t.Fatal(out)
	}
	eventually(t, 20*time.Second, "web resolves to its virtual IP", func() bool { return resolves("web") == vip })
	if got := resolves("tasks.web"); got != task {
		t.Errorf("tasks.web resolves to %s, want %s", got, task)
	}

	had := b.addressIn("client", "back")
	b.docker("rm", "-f", "client")
	b.docker("run", "-d", "--name", "client", "--network", "back", "app:1", "/app")
	if got := b.addressIn("client", "back"); got != had {
		t.Errorf("the recreated container has %s, want %s", got, had)
	}
}

// A new network of either driver gets the subnet of one whose task is still stopping.
func TestSubnetOfRemovedNetwork(t *testing.T) {
	t.Parallel()
	d := newSite(t, 1).nodes[0]
	for range 2 {
		d.docker("network", "create", "-d", "overlay", "--subnet", "172.29.7.0/24", "front")
		d.docker("service", "create", "-d", "--name", "web", "--network", "front", "--stop-grace-period", "1s", "app:1", "sleep", "1000")
		eventually(t, time.Minute, "the task runs", func() bool {
			return strings.Contains(d.docker("service", "ps", "--format", "{{.CurrentState}}", "web"), "Running")
		})
		d.docker("service", "rm", "web")
		d.docker("network", "rm", "front")
	}
	d.docker("network", "create", "--subnet", "172.29.7.0/24", "front")
	d.docker("run", "-d", "--name", "plain", "--network", "front", "app:1", "/app")
	if got := d.addressIn("plain", "front"); !strings.HasPrefix(got, "172.29.7.") {
		t.Errorf("the container has the address %q", got)
	}
}

func TestPlainContainerKeepsItsAddress(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	d.docker("network", "create", "front")
	run := func() {
		d.docker("run", "-d", "--name", "web", "--network", "front", "--restart", "always", "app:1", "/app")
	}
	run()
	want := d.addressIn("web", "front")
	for what, do := range map[string]func(){
		"restart":  func() { d.docker("restart", "web") },
		"recreate": func() { d.docker("rm", "-f", "web"); run() },
		"crash": func() {
			before := path(d.inspect("", "web"), "State", "Pid")
			_, _, _ = d.try("exec", "web", "kill", "1") // may end with the container
			eventually(t, 30*time.Second, "it runs again", func() bool {
				state := path(d.inspect("", "web"), "State")
				return path(state, "Status") == "running" && path(state, "Pid") != before
			})
		},
	} {
		if do(); d.addressIn("web", "front") != want {
			t.Errorf("after a %s: %s, want %s", what, d.addressIn("web", "front"), want)
		}
	}
}
