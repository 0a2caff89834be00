// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
	"satld/test/testutil"
)

// hostUDP is a reason for harness.OnLinux.
const hostUDP = "with pf, the host cannot reach its own published UDP ports over IPv4"

// stretchedSeconds returns an argument for timeout(1) that allows for a slow machine.
func stretchedSeconds(d time.Duration) string {
	return strconv.Itoa(int(testutil.Stretched(d).Seconds()))
}

// A container reaches and resolves only containers in its own networks. One
// that is in two networks can use both.
func TestNetworksAreIsolated(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "-d", "overlay", "red")
	d.Docker("network", "create", "-d", "overlay", "blue")
	d.Docker("service", "create", "-q", "--name", "server", "--network", "red", "--health-cmd", "/app -probe http://127.0.0.1/health", "--health-interval", "1s", "app:1")
	d.Docker("service", "create", "-q", "--name", "friend", "--network", "red", "--network", "blue", "app:1", "sleep", "1000")
	d.Docker("service", "create", "-q", "--name", "outsider", "--network", "blue", "app:1", "sleep", "1000")
	addr, ok := harness.Path(d.Inspect("", "server"), "NetworkSettings", "Networks", "red", "IPAddress").(string)
	if !ok || addr == "" {
		t.Fatalf("server has no address in red")
	}
	if out, stderr, err := d.Try("exec", "friend.1", "/app", "-probe", "http://server/health"); err != nil {
		t.Errorf("friend cannot reach the server by name: %v %s%s", err, out, stderr)
	}
	if out, _, err := d.Try("exec", "outsider.1", "timeout", stretchedSeconds(3*time.Second), "/app", "-probe", "http://"+addr+"/health"); err == nil {
		t.Errorf("a task in another network reaches the server: %s", out)
	}
	if out, _, _ := d.Try("exec", "outsider.1", "nslookup", "server"); strings.Contains(out, addr) {
		t.Errorf("a task in another network resolves the server:\n%s", out)
	}
	d.Refused("in use", "network", "rm", "red")
	d.Docker("service", "rm", "server", "friend", "outsider")
	harness.Eventually(t, 20*time.Second, "the networks are removed", func() bool {
		_, _, err := d.Try("network", "rm", "red", "blue")
		return err == nil || !strings.Contains(d.Docker("network", "ls"), "red")
	})
}

// newUDPDaemon starts a daemon, and returns a function that dials its UDP ports: from its host if possible, or else from another.
func newUDPDaemon(t *testing.T) (d *harness.Daemon, dial func(port string) (net.Conn, error)) {
	t.Helper()
	if harness.OnLinux(t, hostUDP) {
		return harness.Loaded(t), func(port string) (net.Conn, error) { return net.Dial("udp", "127.0.0.1:"+port) }
	}
	s := harness.NewSite(t, 1)
	return s.Nodes[0], func(port string) (net.Conn, error) {
		return harness.DialIn(t.Context(), s.ClientNS(), "udp", s.Addr(0)+":"+port)
	}
}

// A UDP flow through a published port moves to a serving task as soon as its
// own is withdrawn (case pool-1).
func TestUDPFollowsThePool(t *testing.T) {
	harness.Parallel(t)
	d, dial := newUDPDaemon(t)
	port := d.Port(0)
	d.Docker("service", "create", "-q", "--name", "echo", "--replicas", "2", "--restart-condition", "none", "-p", strconv.Itoa(port)+":53/udp",
		"--health-cmd", "test ! -e /tmp/bad", "--health-interval", "1s", "--health-retries", "1", "--health-timeout", "10s", "app:1", "/app", "-udp", ":53")
	conn, err := dial(strconv.Itoa(port))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ask := func() string {
		if _, err := conn.Write([]byte("who")); err != nil {
			return ""
		}
		buf := make([]byte, 100)
		if err := conn.SetReadDeadline(time.Now().Add(500 * time.Millisecond)); err != nil {
			t.Fatal(err)
		}
		n, err := conn.Read(buf)
		if err != nil {
			return ""
		}
		return string(buf[:n])
	}
	var first string
	harness.Eventually(t, 5*time.Second, "the published port answers", func() bool { first = ask(); return first != "" })
	d.Docker("exec", first, "touch", "/tmp/bad")
	harness.Eventually(t, 6*time.Second, "the other task answers", func() bool {
		now := ask()
		return now != "" && now != first
	})
	for range 10 {
		if ask() == first {
			t.Fatal("the withdrawn task answers again")
		}
	}
}
