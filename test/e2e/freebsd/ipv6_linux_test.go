// SPDX-License-Identifier: BSD-2-Clause

package freebsd

import (
	"fmt"
	"strings"
	"testing"

	"satld/internal/host/platform"
)

// A network with an IPv6 subnet has addresses, routes, names, probes, published ports and
// isolation over IPv6.
func TestIPv6Network(t *testing.T) {
	t.Parallel()
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	// The bridge of the other network provides an address of the host outside the container's subnet.
	const web, host, client = "fd00:1::80", "[fd00:2::1]", "[2001:db8::7]"
	r := startHost(t)
	r.docker("network", "create", "--ipv6", "--subnet", "fd00:1::/64", "six")
	r.docker("network", "create", "--ipv6", "--subnet", "fd00:2::/64", "--internal", "closed")
	r.docker("run", "-d", "--name", "web", "--network", "six", "--ip6", web, "-p", "8080:80", "-p", "5300:53/udp",
		"--label", "satl.health.http=/health", "--label", "satl.health.http.port=80", "--health-interval", "300ms", "--health-start-period", "60s",
		"app:1", "/app", "-addr", "["+web+"]:80")
	r.eventually("the probe reaches a server that listens on IPv6 only", func() bool {
		return r.docker("inspect", "-f", "{{.State.Health.Status}}", "web") == "healthy"
	})
	r.eventually("a warning about forwarding", func() bool { return strings.Contains(r.docker("info"), "net.inet6.ip6.forwarding=0") })
	r.awaitPool("satl_pv6_8080_tcp_80", []string{web})
	for _, addr := range []string{"[::1]", host} {
		r.eventually("the host reaches the port on "+addr, func() bool { _, err := r.get("http://" + addr + ":8080/"); return err == nil })
	}
	// By its AAAA record, and through the default route.
	r.docker("run", "--rm", "--network", "six", "app:1", "/bin/sh", "-c", "/app -probe http://web/ && /app -probe 'http://"+host+":8080/'")

	for from, dropped := range map[string]bool{client: true, "[fd00:2::2]": true, "[fd00:1::2]": false} {
		if v := r.Packet("tcp", from+":3000", "["+web+"]:80"); v.Dropped != dropped {
			t.Errorf("from %s to the container's own address: %+v", from, v)
		}
	}
	port := 4000
	for proto, to := range map[string]string{"tcp": ":8080", "udp": ":5300"} {
		r.eventually(proto+" is redirected", func() bool {
			port++
			return r.Packet(proto, fmt.Sprintf("%s:%d", client, port), host+to).Backend.Addr().String() == web
		})
	}
	if states := r.States("2001:db8::7"); len(states) != 4 {
		t.Errorf("want two states for each flow, got %+v", states)
	}
	r.docker("rm", "-f", "web")
	r.eventually("the flows are cut", func() bool { return len(r.States("2001:db8::7")) == 0 })
}
