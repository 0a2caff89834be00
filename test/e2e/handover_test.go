// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"
)

// The nodes do not take an address over at the same instant. Until the client's node has, its
// connections reach the task, even if br_netfilter shows them to the rules of the task's node.
func TestHandOverBeforeTheClientsNode(t *testing.T) {
	t.Parallel()
	const filterBridges = "/proc/sys/net/bridge/bridge-nf-call-iptables"
	if _, err := os.Stat(filterBridges); errors.Is(err, os.ErrNotExist) {
		t.Skip("SKIPPED: br_netfilter is not loaded")
	}
	s := newSite(t, 2)
	late, early := s.nodes[0], s.nodes[1]
	for i, filter := range []string{"0", "1"} {
		s.ip("netns", "exec", s.nodeNS(i), "sh", "-c", "echo "+filter+" >"+filterBridges)
	}
	late.docker("swarm", "init", "--advertise-addr", s.addr(0))
	s.join(1, "worker")
	late.docker("network", "create", "-d", "overlay", "--attachable", "back")
	// The task ignores its stop signal, so it stays handed over.
	late.docker("service", "create", "-d", "--name", "web", "--network", "back", "--constraint", "node.role==worker", "--update-order", "start-first",
		probePath, probePort, "--health-interval", "500ms", "--health-timeout", "10s",
		"--label", "satl.traffic.drain=500ms", "--stop-signal", "SIGWINCH", "--stop-grace-period", "10m", "app:1", "/app")
	old := taskHostname(late.awaitTask(time.Minute, "web", "running", func(t task) bool { return !notRunning(t) }))
	web, _ := early.findContainer(old)
	at := web.NetworkSettings.Networks["back"]
	for _, d := range s.nodes {
		d.docker("run", "-d", "--name", "client", "--network", "back", "app:1", "/app")
	}
	// With a fixed neighbour entry, the client on the first node misses the hand-over.
	client, _ := late.findContainer("client")
	ns := s.prefix + "l"
	s.ip("netns", "attach", ns, strconv.Itoa(client.State.Pid))
	t.Cleanup(func() { s.ip("netns", "del", ns) })
	s.in(ns, "neigh", "replace", at.IPAddress, "lladdr", at.MacAddress, "dev", "eth0", "nud", "permanent")
	answer := func(d *daemon) string {
		out, stderr, err := d.try("exec", "client", "timeout", "10", "wget", "-qO-", at.IPAddress)
		if err != nil {
			return err.Error() + ": " + stderr
		}
		return strings.TrimSpace(out)
	}

	late.docker("service", "update", "-d", "--constraint-rm", "node.role==worker", "--constraint-add", "node.role==manager", "web")
	eventually(t, time.Minute, "the task's own node leads to the successor", func() bool {
		return answer(early) == late.docker("ps", "-q", "--filter", "name=web")
	})
	if got := answer(late); got != old {
		t.Errorf("the client on the other node got %q, want the answer of %s", got, old)
	}
}
