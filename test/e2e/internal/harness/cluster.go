// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"encoding/json"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/test/testutil"
)

// CountAnswers requests a published port n times and counts the answers by host
// name.
func (s *Site) CountAnswers(addr string, n int) map[string]int {
	seen := map[string]int{}
	for range n {
		body, err := s.Fetch(addr)
		if err != nil {
			body = "error: " + err.Error()
		}
		seen[body]++
	}
	return seen
}

// Leader waits until a node other than not leads, and returns its index.
func (s *Site) Leader(not int) (leader int) {
	s.T.Helper()
	leader = -1
	Eventually(s.T, time.Minute, "another manager leads", func() bool {
		for i := range s.Nodes {
			if i != not && s.Leads(i) {
				leader = i
			}
		}
		return leader >= 0
	})
	return leader
}

// Leads reports whether a node answers within a second that it is the leader.
func (s *Site) Leads(i int) bool {
	resp, err := UnixClient(s.Nodes[i].Sock, testutil.Stretched(time.Second)).Get("http://satl/v1.47/nodes")
	if err != nil {
		return false
	}
	defer resp.Body.Close()
	var nodes []swarm.Node
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(&nodes) == nil &&
		slices.ContainsFunc(nodes, func(n swarm.Node) bool {
			return n.ManagerStatus != nil && n.ManagerStatus.Leader && strings.HasPrefix(n.ManagerStatus.Addr, s.Addr(i)+":")
		})
}

// Node returns the node ID of a daemon.
func Node(t *testing.T, of *Daemon) string {
	t.Helper()
	var info struct{ NodeID string }
	if err := json.Unmarshal([]byte(of.Docker("info", "--format", "{{json .Swarm}}")), &info); err != nil {
		t.Fatal(err)
	}
	return info.NodeID
}

// Placement counts the running tasks of a service by node.
func (d *Daemon) Placement(service string) map[string]int {
	d.T.Helper()
	on := map[string]int{}
	for _, x := range d.Running(service) {
		on[x.NodeID]++
	}
	return on
}

// answersIn reports whether an address answers a client in a network namespace.
func (s *Site) answersIn(ns, proto, addr string) bool {
	conn, err := DialIn(s.T.Context(), ns, proto, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testutil.Scaled(2 * time.Second))); err != nil {
		s.T.Fatal(err)
	}
	if _, err = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err == nil {
		_, err = conn.Read(make([]byte, 100))
	}
	return err == nil
}

// AwaitOnly waits until a port answers at some addresses and no others. Loopback addresses are asked on each
// node, and the others from outside.
func (s *Site) AwaitOnly(proto, port string, hosts ...string) {
	s.T.Helper()
	for _, open := range []bool{true, false} {
		for i := range s.Nodes {
			for host, ns := range map[string]string{"127.0.0.1": s.NodeNS(i), "::1": s.NodeNS(i), s.Addr(i): s.ClientNS()} {
				if addr := net.JoinHostPort(host, port); slices.Contains(hosts, host) == open {
					what := addr + map[bool]string{true: " is open in ", false: " is closed in "}[open] + ns
					Eventually(s.T, 20*time.Second, what, func() bool { return s.answersIn(ns, proto, addr) == open })
				}
			}
		}
	}
}

// Reachable counts the managers that the leader can reach.
func (s *Site) Reachable() (n int) {
	leader := s.Leader(-1)
	out, _, err := s.Nodes[leader].Try("node", "ls", "--format", "{{.Status}} {{.ManagerStatus}}")
	if err != nil {
		return 0
	}
	return strings.Count(out, "Ready Reachable") + strings.Count(out, "Ready Leader")
}
