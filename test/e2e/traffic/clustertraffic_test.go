// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// A published port answers on every manager and leads to serving tasks on all
// nodes. An unhealthy task leaves the pools of all nodes, and names resolve
// across nodes.
func TestTrafficAcrossNodes(t *testing.T) {
	harness.RequireTunnels(t)
	harness.Parallel(t)
	s := harness.NewSite(t, 3)
	a, b, c := s.Nodes[0], s.Nodes[1], s.Nodes[2]
	a.Docker("swarm", "init", "--data-path-port", "4242")
	s.Join(1, "manager")
	s.Join(2, "worker")
	a.Docker("network", "create", "-d", "overlay", "--attachable", "back")
	a.Docker("service", "create", "-q", "--name", "web", "--mode", "global", "-p", "8080:80", "--network", "back",
		harness.ProbePath, harness.ProbePort, "--health-interval", "500ms", "--health-timeout", "10s", "--health-retries", "1", "--health-start-period", "1m", "--stop-grace-period", "1s",
		"--update-monitor", "500ms", "app:1", "/app")
	for i := range 3 {
		addr := s.Addr(i) + ":8080"
		var seen map[string]int
		harness.Eventually(t, 15*time.Second, fmt.Sprintf("all tasks answer through node %d", i), func() bool {
			seen = s.CountAnswers(addr, 9)
			return len(seen) == 3 && !strings.Contains(fmt.Sprint(seen), "error")
		})
		t.Logf("%s: %v", addr, seen)
	}
	checkClientAddresses(s)
	checkOverlayIPv6(s)
	// A task on the worker fails and leaves the managers' pools.
	container := c.Docker("ps", "-q", "--filter", "name=web")
	c.Docker("exec", container, "touch", "/tmp/bad")
	broken := time.Now()
	for i := range 2 {
		harness.Eventually(t, 30*time.Second, "the unhealthy task is out of the pool", func() bool { return s.CountAnswers(s.Addr(i)+":8080", 6)[container] == 0 })
		t.Logf("out of node %d's pool %v after it turned unhealthy", i, time.Since(broken))
	}
	harness.Eventually(t, 60*time.Second, "the unhealthy task is replaced", func() bool { return len(s.CountAnswers(s.Addr(0)+":8080", 9)) == 3 })

	// Over the overlay network every node reaches the tasks of all nodes by name.
	a.Docker("service", "create", "-q", "--name", "client", "--mode", "global", "--network", "back", "--stop-signal", "KILL", "app:1", "sh", "-c", "echo here is $HOSTNAME; sleep 1000")
	var lastOutput string
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("last DNS answer and probes:\n%s", lastOutput)
		}
	})
	for i, d := range []*harness.Daemon{a, b, c} {
		client := d.Docker("ps", "-q", "--filter", "name=client")
		// Resolve again on each attempt: a task may have been replaced
		// meanwhile.
		harness.Eventually(t, 30*time.Second, fmt.Sprintf("node %d reaches all three tasks by name", i), func() bool {
			out, _, _ := d.Try("exec", client, "nslookup", "tasks.web")
			_, answer, _ := strings.Cut(out, "Name:") // the lines before are about the server
			lastOutput = out
			reached := 0
			for _, word := range strings.Fields(answer) {
				addr, err := netip.ParseAddr(word)
				if err != nil {
					continue
				}
				out, stderr, err := d.Try("exec", client, "/app", "-probe", "http://"+addr.String()+"/")
				if lastOutput += out + stderr; err == nil {
					reached++
				}
			}
			return reached == 3
		})
	}
	// Any manager returns the logs of all tasks.
	for _, d := range []*harness.Daemon{a, b, c} {
		says := "here is " + d.Docker("ps", "-q", "--filter", "name=client")
		harness.Eventually(t, 10*time.Second, "service logs contain "+says, func() bool {
			out, _, err := b.Try("service", "logs", "--raw", "client")
			return err == nil && strings.Contains(out, says)
		})
	}

	checkCrashLoop(s, b)

	// A container without a task can join the network too, even on a worker.
	c.Docker("run", "-d", "--name", "own", "--network", "back", "--network-alias", "mine", "app:1", "/app")
	at, _ := harness.Path(c.Inspect("", "own"), "NetworkSettings", "Networks", "back", "IPAddress").(string)
	harness.Eventually(t, 10*time.Second, "the container is reachable from another node", func() bool {
		_, _, err := a.Try("run", "--rm", "--network", "back", "app:1", "/app", "-probe", "http://"+at+"/")
		return err == nil
	})
	checkContainerNames(s, at)
	c.Docker("run", "--rm", "--network", "back", "app:1", "/app", "-probe", "http://web/health")
	a.Refused("in use", "network", "rm", "back")
	if shown := c.Docker("network", "inspect", "back"); !strings.Contains(shown, `"`+at+"/") {
		t.Errorf("the worker does not show its container in the network:\n%s", shown)
	}
	c.Docker("network", "disconnect", "back", "own")
	c.Docker("rm", "-f", "own")

	a.Docker("service", "rm", "web", "client")
	harness.Eventually(t, 20*time.Second, "all containers are removed", func() bool { return c.Docker("ps", "-aq") == "" })
	harness.Eventually(t, 10*time.Second, "the network can be removed", func() bool { _, _, err := a.Try("network", "rm", "back"); return err == nil })
}

// checkContainerNames checks that other nodes resolve the names of containers without a task while
// these run. The worker has the container "own", with the alias "mine" and the address at.
func checkContainerNames(s *harness.Site, at string) {
	s.T.Helper()
	a, worker := s.Nodes[0], s.Nodes[2]
	resolves := func(on *harness.Daemon, name, addr string, want bool) {
		s.T.Helper()
		client := on.Docker("ps", "-q", "--filter", "name=client")
		harness.Eventually(s.T, 20*time.Second, fmt.Sprintf("%s resolves to %s: %t", name, addr, want), func() bool {
			out, _, _ := on.Try("exec", client, "nslookup", name)
			_, answer, _ := strings.Cut(out, "Name:")
			return slices.Contains(strings.Fields(answer), addr) == want
		})
	}
	for _, name := range []string{"own", "mine", "own.back"} {
		resolves(a, name, at, true)
		resolves(s.Nodes[1], name, at, true)
	}
	worker.Docker("rename", "own", "renamed")
	resolves(a, "renamed", at, true)
	resolves(a, "own", at, false)
	worker.Docker("rename", "renamed", "own")

	a.Docker("run", "-d", "--name", "late", "app:1", "/app")
	a.Docker("network", "connect", "--alias", "joined", "back", "late")
	late, _ := harness.Path(a.Inspect("", "late"), "NetworkSettings", "Networks", "back", "IPAddress").(string)
	resolves(worker, "joined", late, true)
	resolves(worker, "late", late, true)
	a.Docker("kill", "late")
	resolves(worker, "late", late, false)
	a.Docker("rm", "late")
}

// clientAddr is the address of the client's namespace.
const clientAddr = "10.77.0.100"

// checkClientAddresses requests service web on port 8080, which has a task on each node, and
// services like it. Tasks see the client's address if the connection arrived on their own node.
// With PROXY protocol, all tasks see it.
func checkClientAddresses(s *harness.Site) {
	s.T.Helper()
	a := s.Nodes[0]
	create := func(name string, args ...string) {
		s.T.Helper()
		a.Docker(slices.Concat([]string{"service", "create", "-q", "-d", "--name", name, "--mode", "global", harness.ProbePath, harness.ProbePort,
			"--health-interval", "500ms", "--health-timeout", "10s", "--stop-grace-period", "1s"}, args)...)
	}
	// All tasks of this service get published traffic through the ingress network, which also
	// has their default route.
	a.Docker("network", "create", "-d", "overlay", "--internal", "inner")
	create("inner", "-p", "8082:80", "--network", "inner", "app:1", "/app")
	create("proxied", "-p", "8081:81", "--network", "back", "--label", "satl.publish.proxy_protocol=v2", "app:1", "/app", "-proxied", ":81")
	for name, port := range map[string]string{"web": ":8080", "inner": ":8082", "proxied": ":8081"} {
		for i, d := range s.Nodes {
			addr := s.Addr(i) + port
			var seen map[string]int
			harness.Eventually(s.T, 15*time.Second, fmt.Sprintf("all tasks of %s answer through node %d", name, i), func() bool {
				seen = s.CountAnswers(addr+"/client", 6)
				return len(seen) == 3 && !strings.Contains(fmt.Sprint(seen), "error")
			})
			own := d.Docker("ps", "-q", "--filter", "name="+name)
			for answer := range seen {
				f := strings.Fields(answer) // the task, the client, and what it dialled
				switch {
				case name == "proxied" && (f[1] != clientAddr || f[2] != addr):
					s.T.Errorf("with PROXY protocol, a task sees %q; want the client %s, which dialled %s", answer, clientAddr, addr)
				case name != "proxied" && (f[0] == own) != (f[1] == clientAddr):
					s.T.Errorf("through node %d, a task of %s sees %q; the one on that node is %s", i, name, answer, own)
				}
			}
		}
	}
	a.Docker("service", "rm", "proxied", "inner")
	harness.Eventually(s.T, 20*time.Second, "the internal network can be removed", func() bool { _, _, err := a.Try("network", "rm", "inner"); return err == nil })
}
