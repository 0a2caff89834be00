// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"satld/test/testutil"
)

const boundProject = `services:
  web:
    image: app:1
    command: [/app, -udp, ":53"]
    deploy: {update_config: {monitor: 1s}}
    ports:
      - "8000:80"
      - "${UNSET_ADDRESS:-127.0.0.1}:8001-8002:80"
      - "[::1]:8002:80"
      - "10.77.0.2:8003:80"
      - {host_ip: 127.0.0.1, published: 8004, target: 53, protocol: udp}
      - "127.0.0.1::80"
`

// answersIn reports whether an address answers a client in a network namespace.
func (s *site) answersIn(ns, proto, addr string) bool {
	conn, err := dialIn(s.t.Context(), ns, proto, addr)
	if err != nil {
		return false
	}
	defer conn.Close()
	if err := conn.SetDeadline(time.Now().Add(testutil.Scaled(2 * time.Second))); err != nil {
		s.t.Fatal(err)
	}
	if _, err = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n")); err == nil {
		_, err = conn.Read(make([]byte, 100))
	}
	return err == nil
}

// awaitOnly waits until a port answers at some addresses and no others. Loopback addresses are asked on each
// node, and the others from outside.
func (s *site) awaitOnly(proto, port string, hosts ...string) {
	s.t.Helper()
	for _, open := range []bool{true, false} {
		for i := range s.nodes {
			for host, ns := range map[string]string{"127.0.0.1": s.nodeNS(i), "::1": s.nodeNS(i), s.addr(i): s.clientNS()} {
				if addr := net.JoinHostPort(host, port); slices.Contains(hosts, host) == open {
					what := addr + map[bool]string{true: " is open in ", false: " is closed in "}[open] + ns
					eventually(s.t, 20*time.Second, what, func() bool { return s.answersIn(ns, proto, addr) == open })
				}
			}
		}
	}
}

// expectSatl runs satl, and checks its exit code and a part of its output.
func (d *daemon) expectSatl(code int, want, line string) {
	d.t.Helper()
	if out, got := d.satl(strings.Fields(line)...); got != code || !strings.Contains(out, want) {
		d.t.Fatalf("satl %s: exit code %d, want %d and %q\n%s", line, got, code, want, out)
	}
}

func TestPortsOnOneAddress(t *testing.T) {
	requireIPv6(t)
	t.Parallel()
	s := newSite(t, 2)
	s.join(1, "worker")
	d := s.nodes[0]
	file := filepath.Join(d.dir, "compose.yaml")
	writeFile(t, file, boundProject)
	for _, deploy := range []string{"compose -p shop -f " + file + " up", "stack deploy --detach=false -c " + file + " -c " + file + " shop"} {
		d.expectSatl(0, "", deploy)
		s.awaitOnly("tcp", "8000", "127.0.0.1", "::1", s.addr(0), s.addr(1))
		s.awaitOnly("tcp", "8001", "127.0.0.1")
		s.awaitOnly("tcp", "8002", "127.0.0.1", "::1")
		s.awaitOnly("tcp", "8003", s.addr(1))
		s.awaitOnly("udp", "8004", "127.0.0.1")
		s.awaitOnly("tcp", "30000", "127.0.0.1")
	}

	// A port that was open is closed, and the others keep their addresses.
	d.expectSatl(0, "does not have the address 10.77.0.2", "service update -d --publish-add 127.0.0.1:8000:80 --publish-rm 53/udp shop_web")
	s.awaitOnly("tcp", "8000", "127.0.0.1")
	s.awaitOnly("tcp", "8003", s.addr(1))

	// satld serves this port itself.
	d.expectSatl(0, "", "service create -d --name proxied -p 127.0.0.1:8005:81 --publish-proxy-protocol v2 app:1 /app -proxied :81")
	s.awaitOnly("tcp", "8005", "127.0.0.1")
}

// testAddressesWithRelease checks that a release that knows no addresses of ports never gets such a port.
func testAddressesWithRelease(t *testing.T, release string) {
	const create = "service create -d --name db --mode global -p 127.0.0.1:8001:80 app:1"
	s := newSite(t, 1)
	s.programs = release
	manager, old := s.nodes[0], s.addNode()
	old.refused("unknown label", "service", "create", "-d", "-p", "8001:80", "-l", "satl.traffic.port-addresses=127.0.0.1:8001:80", "app:1")
	s.join(1, "worker")
	(&upgrade{site: s}).awaitNodes()
	manager.expectSatl(1, "upgrade or remove the node", create)
	old.term()
	old.programs = ""
	old.start()
	eventually(t, time.Minute, "the service is accepted", func() bool { _, code := manager.satl(strings.Fields(create)...); return code == 0 })
	s.awaitOnly("tcp", "8001", "127.0.0.1")
}
