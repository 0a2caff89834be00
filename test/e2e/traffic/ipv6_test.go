// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/internal/host/platform"
	"satld/test/e2e/internal/harness"
)

func requireIPv6(t *testing.T) {
	t.Helper()
	if !platform.IPv6() {
		t.Skip("SKIPPED: this machine has no IPv6")
	}
}

// answersAt reports whether the published port answers on an address of the host.
func answersAt(host string, port int) bool {
	_, err := harness.Fetch("http://" + net.JoinHostPort(host, strconv.Itoa(port)) + "/")
	return err == nil
}

// Published ports answer on IPv6 addresses, whether the container has one or not.
func TestPublishedOnIPv6(t *testing.T) {
	requireIPv6(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "--ipv6", "six")
	for i, network := range []string{"bridge", "six"} {
		name, port, udp := "on-"+network, d.Port(3*i), d.Port(3*i+1)
		d.Docker("run", "-d", "--name", name, "--network", network, "-p", fmt.Sprintf("%d:80", port), "-p", fmt.Sprintf("%d:53/udp", udp), "app:1", "/app", "-udp", ":53")
		if ports := d.Docker("port", name, "80"); ports != fmt.Sprintf("0.0.0.0:%d\n[::]:%d", port, port) {
			t.Errorf("%s: docker port shows %q", name, ports)
		}
		for _, host := range []string{"127.0.0.1", "::1", harness.Uplink6} {
			harness.Eventually(t, 10*time.Second, name+" answers on "+host, func() bool { return answersAt(host, port) })
			if host == "127.0.0.1" && !harness.OnLinux(t, hostUDP) {
				continue
			}
			conn, err := net.Dial("udp", net.JoinHostPort(host, strconv.Itoa(udp)))
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			buffer := make([]byte, 100)
			if err := conn.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
				t.Fatal(err)
			}
			if _, err = conn.Write([]byte("who")); err == nil {
				_, err = conn.Read(buffer)
			}
			if err != nil {
				t.Errorf("%s over UDP on %s: %v", name, host, err)
			}
		}
	}
	// A container with an IPv6 address sees that of the client.
	if harness.OnLinux(t, "pf does not redirect the host's own connections, so the shim forwards them") {
		if client, err := harness.Fetch(fmt.Sprintf("http://[%s]:%d/client", harness.Uplink6, d.Port(3))); !strings.Contains(client, " "+harness.Uplink6+" ") {
			t.Errorf("the container sees the client %q, %v", client, err)
		}
	}

	only, other := d.Port(6), d.Port(7)
	d.Docker("run", "-d", "--name", "only", "-p", fmt.Sprintf("[::1]:%d:80", only), "-p", fmt.Sprintf("0.0.0.0:%d:80", other), "app:1")
	harness.Eventually(t, 10*time.Second, "the port answers on ::1", func() bool { return answersAt("::1", only) })
	for host, port := range map[string]int{"127.0.0.1": only, harness.Uplink6: only, "::1": other} {
		if answersAt(host, port) {
			t.Errorf("port %d answers on %s, where it is not published", port, host)
		}
	}
	d.Refused("port is already allocated", "run", "--rm", "-p", fmt.Sprintf("%d:80", only), "app:1")
	d.Refused("does not have the address", "run", "--rm", "-p", "[2001:db8::77]:80:80", "app:1")
	d.Docker("rm", "-f", "on-bridge", "on-six", "only")
	d.Docker("network", "rm", "six")
}

// A task that becomes unhealthy gets no new connections over IPv6 either.
func TestIPv6FollowsHealth(t *testing.T) {
	requireIPv6(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	port := d.Port(0)
	d.Docker("service", "create", "-q", "--name", "web", "--restart-condition", "none", "-p", fmt.Sprintf("%d:80", port),
		"--health-cmd", "test ! -e /tmp/bad", "--health-interval", "1s", "--health-retries", "1", "--health-timeout", "10s", "app:1")
	for _, host := range []string{"::1", harness.Uplink6} {
		harness.Eventually(t, 10*time.Second, "the service answers on "+host, func() bool { return answersAt(host, port) })
	}
	d.Docker("exec", "web.1", "touch", "/tmp/bad")
	for _, host := range []string{"127.0.0.1", "::1", harness.Uplink6} {
		harness.Eventually(t, 10*time.Second, "the port refuses connections on "+host, func() bool { return !answersAt(host, port) })
	}
	d.Docker("service", "rm", "web")
}

// Containers in networks with IPv6 subnets reach each other by name, their gateway and other hosts,
// but no container in another network.
func TestIPv6Networks(t *testing.T) {
	requireIPv6(t)
	harness.Parallel(t)
	d := harness.Loaded(t)
	prefix := fmt.Sprintf("fd00:%x", 0x1000+d.N)
	d.Docker("network", "create", "--ipv6", "--subnet", prefix+":1::/64", "left")
	d.Docker("network", "create", "--ipv6", "--subnet", prefix+":2::/64", "--gateway", prefix+":2::99", "right")
	d.Docker("network", "create", "--ipv6", "--internal", "closed")
	d.Docker("run", "-d", "--name", "server", "--network", "left", "app:1", "/app", "-addr", "[::]:80")
	for name, network := range map[string]string{"near": "left", "far": "right", "shut": "closed"} {
		d.Docker("run", "-d", "--name", name, "--network", network, "app:1", "sleep", "1000")
	}
	settings := harness.Path(d.Inspect("", "far"), "NetworkSettings", "Networks", "right")
	if got := fmt.Sprintf("%v %v", harness.Path(settings, "GlobalIPv6Address"), harness.Path(settings, "IPv6Gateway")); got != prefix+":2::1 "+prefix+":2::99" {
		t.Errorf("far has the address and gateway %s", got)
	}
	// Probes reach applications that listen on IPv6 only.
	own := prefix + ":1::100"
	d.Docker("run", "-d", "--name", "http6", "--network", "left", "--ip6", own, "--label", "satl.health.http=/health", "--label", "satl.health.http.port=80",
		"--health-interval", "1s", "app:1", "/app", "-addr", "["+own+"]:80")
	d.Docker("run", "-d", "--name", "exec6", "--network", "left", "--health-cmd", "/app -probe http://[::1]/health", "--health-interval", "1s", "app:1", "/app", "-addr", "[::1]:80")
	for _, name := range []string{"http6", "exec6"} {
		harness.Eventually(t, 20*time.Second, name+" is healthy", func() bool { return harness.Path(d.Inspect("", name), "State", "Health", "Status") == "healthy" })
	}
	addr := fmt.Sprint(harness.Path(d.Inspect("", "server"), "NetworkSettings", "Networks", "left", "GlobalIPv6Address"))
	if out, _, _ := d.Try("exec", "near", "nslookup", "-type=aaaa", "server"); !strings.Contains(out, addr) {
		t.Errorf("server has no AAAA record with %s:\n%s", addr, out)
	}
	d.Docker("exec", "near", "/app", "-probe", "http://["+addr+"]/health")
	d.Docker("exec", "near", "ping", "-6", "-c", "1", "-W", "5", harness.Uplink6)
	// A published port of a container without IPv6 is served on the host, but not to internal networks.
	port := d.Port(0)
	d.Docker("run", "-d", "--name", "plain", "-p", fmt.Sprintf("%d:80", port), "app:1")
	harness.Eventually(t, 10*time.Second, "the published port answers", func() bool { return answersAt("::1", port) })
	reach := func(name, gateway string) error {
		_, _, err := d.Try("exec", name, "timeout", stretchedSeconds(3*time.Second), "/app", "-probe", fmt.Sprintf("http://[%s]:%d/health", gateway, port))
		return err
	}
	if err := reach("near", prefix+":1::1"); err != nil {
		t.Errorf("near cannot reach the published port: %v", err)
	}
	inside := fmt.Sprint(harness.Path(d.Inspect("", "shut"), "NetworkSettings", "Networks", "closed", "IPv6Gateway"))
	if reach("shut", inside) == nil {
		t.Errorf("a container in an internal network reaches the published port at %s", inside)
	}
	for _, name := range []string{"far", "shut"} {
		if out, _, err := d.Try("exec", name, "timeout", stretchedSeconds(3*time.Second), "/app", "-probe", "http://["+addr+"]/health"); err == nil {
			t.Errorf("%s reaches a container in another network: %s", name, out)
		}
	}
	// A container publishes ports only while it is in a network that is not internal.
	port = d.Port(1)
	d.Docker("run", "-d", "--name", "hidden", "--network", "closed", "-p", fmt.Sprintf("%d:80", port), "app:1")
	for _, verb := range []string{"connect", "disconnect"} {
		d.Docker("network", verb, "left", "hidden")
		want := verb == "connect"
		for _, host := range []string{"127.0.0.1", harness.Uplink, "::1", harness.Uplink6} {
			harness.Eventually(t, 10*time.Second, "the port on "+host+" follows the "+verb, func() bool { return answersAt(host, port) == want })
		}
		if ports := d.Docker("port", "hidden"); (ports != "") != want {
			t.Errorf("after the %s, docker port shows %q", verb, ports)
		}
	}
	d.Docker("rm", "-f", "hidden", "server", "near", "far", "shut", "http6", "exec6", "plain")
	d.Docker("network", "rm", "left", "right", "closed")
}
