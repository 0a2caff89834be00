// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// The nodes do not take an address over at the same instant. Until the client's node has, its
// connections reach the task, even if br_netfilter shows them to the rules of the task's node.
func TestHandOverBeforeTheClientsNode(t *testing.T) {
	harness.LinuxOnly(t, "needs br_netfilter, and sets a neighbour entry with ip(8)")
	harness.Parallel(t)
	const filterBridges = "/proc/sys/net/bridge/bridge-nf-call-iptables"
	if _, err := os.Stat(filterBridges); errors.Is(err, os.ErrNotExist) {
		t.Skip("SKIPPED: br_netfilter is not loaded")
	}
	s := harness.NewSite(t, 2)
	late, early := s.Nodes[0], s.Nodes[1]
	for i, filter := range []string{"0", "1"} {
		s.IP("netns", "exec", s.NodeNS(i), "sh", "-c", "echo "+filter+" >"+filterBridges)
	}
	late.Docker("swarm", "init")
	s.Join(1, "worker")
	late.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	// The task ignores its stop signal, so it stays handed over.
	late.Docker("service", "create", "-d", "--name", "web", "--network", "back", "--constraint", "node.role==worker", "--update-order", "start-first",
		harness.ProbePath, harness.ProbePort, "--health-interval", "500ms", "--health-timeout", "10s",
		"--label", "satl.traffic.drain=500ms", "--stop-signal", "SIGWINCH", "--stop-grace-period", "10m", "app:1", "/app")
	old := harness.TaskHostname(late.AwaitTask(time.Minute, "web", "running", func(t harness.Task) bool { return !harness.NotRunning(t) }))
	web, _ := early.FindContainer(old)
	at := web.NetworkSettings.Networks["back"]
	for _, d := range s.Nodes {
		d.Docker("run", "-d", "--name", "client", "--network", "back", "app:1", "/app")
	}
	// With a fixed neighbour entry, the client on the first node misses the hand-over.
	client, _ := late.FindContainer("client")
	ns := s.Prefix + "l"
	s.IP("netns", "attach", ns, strconv.Itoa(client.State.Pid))
	t.Cleanup(func() { s.IP("netns", "del", ns) })
	s.In(ns, "neigh", "replace", at.IPAddress, "lladdr", at.MacAddress, "dev", "eth0", "nud", "permanent")
	answer := func(d *harness.Daemon) string {
		out, stderr, err := d.Try("exec", "client", "timeout", "10", "wget", "-qO-", at.IPAddress)
		if err != nil {
			return err.Error() + ": " + stderr
		}
		return strings.TrimSpace(out)
	}

	late.Docker("service", "update", "-d", "--constraint-rm", "node.role==worker", "--constraint-add", "node.role==manager", "web")
	harness.Eventually(t, time.Minute, "the task's own node leads to the successor", func() bool {
		return answer(early) == late.Docker("ps", "-q", "--filter", "name=web")
	})
	if got := answer(late); got != old {
		t.Errorf("the client on the other node got %q, want the answer of %s", got, old)
	}
}
