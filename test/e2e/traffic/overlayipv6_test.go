// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/miekg/dns"

	"satld/internal/host/platform"
	"satld/test/e2e/internal/harness"
)

// stackWithIPv6 has tasks that listen only on their IPv6 address, which is in their second network.
const stackWithIPv6 = `
services:
  app:
    image: app:1
    command: [sh, -c, 'set -- $$(grep ^fd00:6: /etc/hosts); exec /app -addr "[$$1]:80"']
    ports: ["8086:80"]
    networks: [a, b]
    stop_grace_period: 1s
    labels: {satl.health.http: /health, satl.health.http.port: "80"}
    healthcheck: {interval: 500ms, timeout: 10s, retries: 1, start_period: 60s}
    deploy:
      mode: global
      restart_policy: {condition: none}
networks:
  a:
  b:
    attachable: true
    ipam: {config: [{subnet: "fd00:6::/64"}]}
`

// checkOverlayIPv6 deploys a stack with IPv6 on three nodes, of which the last is a worker. It checks
// names, routes and the published port, also after a restart of a daemon and a failed probe.
func checkOverlayIPv6(s *harness.Site) {
	t, a, c := s.T, s.Nodes[0], s.Nodes[2]
	if !platform.IPv6() {
		t.Log("SKIPPED in part: this machine has no IPv6")
		return
	}
	const client = "2001:db8:77::100"
	host := func(i int) string { return fmt.Sprintf("2001:db8:77::%d", i+1) }
	s.AddAddr6(s.ClientNS(), client)
	for i := range s.Nodes {
		s.AddAddr6(s.NodeNS(i), host(i))
	}
	file := filepath.Join(a.Dir, "stack.yml")
	if err := os.WriteFile(file, []byte(stackWithIPv6), 0o644); err != nil {
		t.Fatal(err)
	}
	a.Docker("stack", "deploy", "-d", "-c", file, "six")
	if got := a.Docker("network", "inspect", "-f", "{{.EnableIPv6}} {{(index .IPAM.Config 1).Subnet}}", "six_b"); got != "true fd00:6::/64" {
		t.Errorf("network inspect shows %s", got)
	}
	a.Refused("overlaps fd00:6::/64 of network six_b", "network", "create", "-d", "overlay", "--ipv6", "--subnet", "fd00:6::/48", "other")

	answers := func(i, tasks int) (seen map[string]int) {
		t.Helper()
		harness.Eventually(t, 30*time.Second, fmt.Sprintf("%d tasks answer over IPv6 through node %d", tasks, i), func() bool {
			seen = s.CountAnswers("["+host(i)+"]:8086/client/", 6)
			return len(seen) == tasks && !strings.Contains(fmt.Sprint(seen), "error")
		})
		return seen
	}
	var ids, addrs []string
	for i, d := range s.Nodes {
		seen, own := answers(i, 3), d.Docker("ps", "-q", "--filter", "name=six_app")
		for answer := range seen {
			if f := strings.Fields(answer); (f[0] == own) != (f[1] == client) {
				t.Errorf("through node %d, a task sees %q; the one on that node is %s", i, answer, own)
			}
		}
		ids = append(ids, own)
		addrs = append(addrs, fmt.Sprint(harness.Path(d.Inspect("", own), "NetworkSettings", "Networks", "six_b", "GlobalIPv6Address")))
	}

	c.Kill()
	c.Start()
	answers(2, 3)
	lookup := func(i int, args ...string) string {
		out, _, _ := s.Nodes[i].Try(append([]string{"exec", ids[i], "nslookup"}, args...)...)
		return out + "\n"
	}
	listed := func(i int, addr string) bool {
		return strings.Contains(lookup(i, "-type=aaaa", "app.six_b"), addr+"\n")
	}
	for i, d := range s.Nodes {
		next := addrs[(i+1)%3]
		reverse, err := dns.ReverseAddr(next)
		must(t, err)
		ptrQuery := harness.BySystem([]string{next}, []string{"-type=ptr", reverse})
		harness.Eventually(t, 30*time.Second, fmt.Sprintf("node %d has AAAA and PTR records of %s", i, next), func() bool {
			return listed(i, next) && strings.Contains(lookup(i, ptrQuery...), "six_app.")
		})
		d.Docker("exec", ids[i], "/app", "-probe", "http://["+next+"]/health")
	}
	c.Docker("exec", ids[2], "ping", "-6", "-c", "1", "-W", "30", client)
	c.Docker("run", "-d", "--name", "fixed", "--network", "six_b", "--ip6", "fd00:6::80", "app:1", "/app")
	harness.Eventually(t, 30*time.Second, "a large packet reaches a container with a fixed address on another node", func() bool {
		_, _, err := a.Try("exec", ids[0], "ping", "-6", "-c", "1", "-W", "2", "-s", "3000", "fd00:6::80")
		return err == nil
	})
	c.Docker("rm", "-f", "fixed")

	a.Docker("exec", ids[0], "touch", "/tmp/bad")
	harness.Eventually(t, 30*time.Second, "the unhealthy task has no AAAA record", func() bool { return !listed(2, addrs[0]) && listed(2, addrs[1]) })
	answers(2, 2)
	a.Docker("service", "rm", "six_app")
}
