// SPDX-License-Identifier: BSD-2-Clause

// Only on Linux: tests the resolver at 127.0.0.11 from inside network namespaces. Package jails has TestDNS.

package traffic

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"satld/test/e2e/internal/harness"
	"satld/test/nettest"
	"satld/test/testutil"
)

const embeddedDNS = "127.0.0.11:53"

// stackOf returns the network stack of a container, which needs no daemon afterwards.
func stackOf(d *harness.Daemon, name string) *nettest.NS {
	return nettest.Open(d.T, fmt.Sprintf("/proc/%d/ns/net", d.PidOf(name)))
}

// askFrom returns the sorted addresses of a name, or else the answer's code or the error.
func askFrom(ns *nettest.NS, network, server, name string) string {
	c, err := ns.Dial(network, server)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	client := dns.Client{Timeout: testutil.Scaled(5 * time.Second)}
	r, _, err := client.ExchangeWithConn(new(dns.Msg).SetQuestion(name+".", dns.TypeA), &dns.Conn{Conn: c})
	if err != nil {
		return err.Error()
	}
	var addrs []string
	for _, rr := range r.Answer {
		addrs = append(addrs, dns.Field(rr, 1))
	}
	if slices.Sort(addrs); len(addrs) == 0 {
		return dns.RcodeToString[r.Rcode]
	}
	return strings.Join(addrs, " ")
}

// expectNames checks the answers of a server over UDP and TCP.
func expectNames(t *testing.T, when string, ns *nettest.NS, server string, want map[string]string) {
	t.Helper()
	for name, answer := range want {
		for _, network := range []string{"udp", "tcp"} {
			if got := askFrom(ns, network, server, name); got != answer {
				t.Errorf("%s: %s at %s/%s is %q, want %s", when, name, server, network, got, answer)
			}
		}
	}
}

// keepAsking checks a container's answers all the time, until stop is called or the test ends.
func keepAsking(t *testing.T, ns *nettest.NS, want map[string]string) (stop func()) {
	done := make(chan struct{})
	var asking sync.WaitGroup
	asking.Go(func() {
		for !t.Failed() {
			select {
			case <-done:
				return
			case <-time.After(5 * time.Millisecond):
				expectNames(t, "in a restart", ns, embeddedDNS, want)
			}
		}
	})
	stop = sync.OnceFunc(func() { close(done); asking.Wait() })
	t.Cleanup(stop)
	return stop
}

// serveAllNames starts a resolver that gives all names one address.
func serveAllNames(t *testing.T, ns *nettest.NS, at, addr string) (stop func()) {
	t.Helper()
	var udp net.PacketConn
	var tcp net.Listener
	nettest.Must(t, ns.Do(func() (err error) {
		if udp, err = net.ListenPacket("udp4", at); err == nil {
			tcp, err = net.Listen("tcp4", at)
		}
		return err
	}))
	answer := dns.HandlerFunc(func(w dns.ResponseWriter, asked *dns.Msg) {
		m := new(dns.Msg).SetReply(asked)
		m.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: asked.Question[0].Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(addr)}}
		_ = w.WriteMsg(m)
	})
	for _, s := range []*dns.Server{{PacketConn: udp, Handler: answer}, {Listener: tcp, Handler: answer}} {
		go func() { _ = s.ActivateAndServe() }()
	}
	stop = func() { udp.Close(); tcp.Close() }
	t.Cleanup(stop)
	return stop
}

// Names resolve while the daemon is killed, hangs, restarts or is upgraded.
func TestNamesWithoutDaemon(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "-d", "overlay", "--attachable", "front")
	d.Docker("network", "create", "--internal", "sealed")
	d.Docker("service", "create", "-q", "--no-resolve-image", "--name", "idle", "--replicas", "0", "--network", "front", "app:1")
	for name, network := range map[string]string{"asker": "front", "peer": "front", "inmate": "sealed"} {
		d.Docker("run", "-d", "--name", name, "--network", network, "app:1")
	}
	asker, inmate := stackOf(d, "asker"), stackOf(d, "inmate")
	gateway := d.Docker("inspect", "--format", "{{.NetworkSettings.Networks.sealed.Gateway}}", "inmate") + ":53"
	outer := map[string]string{"asker": addressIn(d, "asker", "front"), "peer": addressIn(d, "peer", "front"), "idle": "NOERROR", "inmate": "NXDOMAIN", harness.ExternalName: harness.ExternalAddr}
	inner := map[string]string{"inmate": addressIn(d, "inmate", "sealed"), "peer": "NXDOMAIN", harness.ExternalName: "NXDOMAIN"}
	check := func(when string) {
		t.Helper()
		expectNames(t, when, asker, embeddedDNS, outer)
		expectNames(t, when, inmate, embeddedDNS, inner)
		expectNames(t, when, inmate, gateway, inner)
	}
	check("at first")

	// No query is lost in a planned restart. Each upgrade brings another shim.
	stopLoad := keepAsking(t, asker, outer)
	for range 2 {
		d.Term()
		check("after SIGTERM")
		d.Programs = filepath.Join(d.Dir, "programs")
		nettest.Must(t, os.MkdirAll(d.Programs, 0o755))
		harness.Install(t, harness.Bin, d.Programs)
		d.Start()
	}
	shims := func() (pids []int) {
		for _, p := range harness.Procs() {
			if args := fmt.Sprint(p.Args); strings.Contains(args, "shim") && strings.Contains(args, d.State) {
				pids = append(pids, p.Pid)
			}
		}
		return pids
	}
	harness.Eventually(t, 20*time.Second, "the shim without containers ends", func() bool { return len(shims()) == 2 })
	stopLoad()

	d.Docker("rm", "-f", "peer")
	outer["peer"] = "NXDOMAIN"
	check("after a removal")
	harness.Signal(t, d.Cmd.Process.Pid, syscall.SIGSTOP)
	harness.Eventually(t, 20*time.Second, "the shim answers for a daemon that hangs", func() bool {
		return askFrom(asker, "udp", embeddedDNS, "asker") == outer["asker"]
	})
	harness.Signal(t, d.Cmd.Process.Pid, syscall.SIGCONT)
	d.Kill()
	for _, pid := range shims() {
		harness.Signal(t, pid, syscall.SIGKILL)
		harness.Eventually(t, 20*time.Second, "the shim ends", func() bool { return !harness.ProcessAlive(pid) })
	}
	d.Start()
	check("after the loss of all sockets")
	d.Docker("run", "-d", "--name", "peer", "--network", "front", "app:1")
	outer["peer"] = addressIn(d, "peer", "front")
	check("after a start")
	harness.Eventually(t, 20*time.Second, "the shim has the last names", func() bool {
		d.Kill()
		defer d.Start()
		return askFrom(asker, "udp", embeddedDNS, "peer") == outer["peer"]
	})
	check("after a restart")
	d.Docker("service", "ls") // the cluster is up
	d.Kill()
	check("after SIGKILL")
}

// A task on another node keeps its name while the asker's daemon restarts.
func TestRemoteNamesInRestart(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 2)
	s.Join(1, "worker")
	manager := s.Nodes[0]
	manager.Docker("network", "create", "-d", "overlay", "--attachable", "front")
	roles := []string{"manager", "worker"}
	for _, role := range roles {
		manager.Docker("service", "create", "-q", "--no-resolve-image", "--name", role, "--network", "front",
			"--constraint", "node.role=="+role, "--update-monitor", "1s", "app:1")
	}
	for i, d := range s.Nodes {
		other, remote := s.Nodes[1-i], roles[1-i]
		asker, addr := stackOf(d, d.OnlyContainer(roles[i]).ID), addressIn(other, other.OnlyContainer(remote).ID, "front")
		harness.Eventually(t, 20*time.Second, remote+" resolves", func() bool { return askFrom(asker, "udp", embeddedDNS, remote) == addr })
		stop := keepAsking(t, asker, map[string]string{remote: addr})
		d.Term()
		d.Start()
		later := "after-" + roles[i]
		other.Docker("create", "--name", later, "--network", "front", "app:1")
		// A worker cannot get an address until it has connected to the restarted manager.
		harness.Eventually(t, 30*time.Second, later+" starts", func() bool { _, _, err := other.Try("start", later); return err == nil })
		laterAddr := addressIn(other, later, "front")
		harness.Eventually(t, 20*time.Second, "the other node reports again", func() bool { return askFrom(asker, "udp", embeddedDNS, later) == laterAddr })
		stop()
	}
}

// Port 53 is free for the host, for containers, and to be published.
func TestPort53(t *testing.T) {
	harness.Parallel(t)
	s := harness.NewSite(t, 1)
	d, host := s.Nodes[0], nettest.Open(t, harness.NetnsDir+s.NodeNS(0))
	d.Docker("network", "create", "early")
	stop := serveAllNames(t, host, "0.0.0.0:53", "192.0.2.1")
	d.Docker("network", "create", "late")
	d.Docker("run", "-d", "--name", "asker", "--network", "late", "app:1")
	asker, want := stackOf(d, "asker"), map[string]string{"asker": addressIn(d, "asker", "late")}
	gateway := d.Docker("inspect", "--format", "{{.NetworkSettings.Networks.late.Gateway}}", "asker") + ":53"
	serveAllNames(t, asker, "0.0.0.0:53", "192.0.2.2")
	expectNames(t, "beside other servers", asker, embeddedDNS, want)
	expectNames(t, "beside other servers", asker, gateway, want)
	expectNames(t, "the container's server", asker, "127.0.0.1:53", map[string]string{"asker": "192.0.2.2"})
	expectNames(t, "the host's server", asker, s.Addr(0)+":53", map[string]string{"asker": "192.0.2.1"})
	d.Refused("port is already allocated", "run", "--rm", "-p", "53:53/udp", "app:1", "true")

	stop()
	d.Docker("run", "-d", "--name", "server", "--network", "early", "-p", "53:53/udp", "-p", "53:53", "app:1")
	serveAllNames(t, stackOf(d, "server"), "0.0.0.0:53", "192.0.2.3")
	expectNames(t, "the published port", nettest.Open(t, harness.NetnsDir+s.ClientNS()), s.Addr(0)+":53", map[string]string{"asker": "192.0.2.3"})
	expectNames(t, "beside a published port", asker, embeddedDNS, want)
	expectNames(t, "beside a published port", asker, gateway, want)
}

// With --dns, containers' names resolve, and the given servers get all other queries.
func TestOwnResolvers(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	d.Docker("network", "create", "open")
	d.Docker("network", "create", "--internal", "sealed")
	d.Docker("run", "-d", "--name", "server", "--network", "open", "--dns", "127.0.0.1", "app:1")
	addr := addressIn(d, "server", "open")
	serveAllNames(t, stackOf(d, "server"), "127.0.0.1:53", "192.0.2.1")
	serveAllNames(t, stackOf(d, "server"), addr+":53", "192.0.2.2")
	expectNames(t, "on its loopback", stackOf(d, "server"), embeddedDNS, map[string]string{"server": addr, harness.ExternalName: "192.0.2.1"})

	d.Docker("run", "-d", "--name", "asker", "--dns", addr, "app:1")
	nameserver := func() string { return d.Docker("exec", "asker", "grep", "nameserver", "/etc/resolv.conf") }
	if got := nameserver(); got != "nameserver "+addr {
		t.Errorf("in the default network, resolv.conf has %q", got)
	}
	d.Docker("network", "connect", "open", "asker")
	if got := d.Docker("exec", "asker", "/app", "-lookup", "server"); got != addr {
		t.Errorf("with %q, server resolves to %q, want %s", nameserver(), got, addr)
	}
	d.Docker("run", "-d", "--name", "inmate", "--network", "sealed", "--dns", harness.Uplink, "app:1")
	asker, inmate := stackOf(d, "asker"), stackOf(d, "inmate")
	for _, when := range []string{"with a daemon", "without a daemon"} {
		expectNames(t, when, asker, embeddedDNS, map[string]string{"server": addr, harness.ExternalName: "192.0.2.2"})
		expectNames(t, when, inmate, embeddedDNS, map[string]string{harness.ExternalName: "NXDOMAIN"})
		d.Term()
	}
}

// nginx has a DNS client of its own, and configurations for Docker name its server.
func TestNginxResolver(t *testing.T) {
	harness.Parallel(t)
	d := harness.Loaded(t)
	archive, err := harness.NginxImage()
	harness.SkipWithoutPackages(t, err)
	d.Docker("load", "-q", "-i", archive)
	conf := filepath.Join(t.TempDir(), "nginx.conf")
	nettest.Must(t, os.WriteFile(conf, []byte(`daemon off; user root; events {}
http { access_log off; server { listen 80; resolver 127.0.0.11; location / { set $to http://$arg_to; proxy_pass $to; } } }`), 0o644))
	d.Docker("network", "create", "front")
	for _, name := range []string{"one", "two"} {
		d.Docker("run", "-d", "--name", name, "--hostname", name, "--network", "front", "app:1")
	}
	d.Docker("run", "-d", "--name", "proxy", "--network", "front", "-v", conf+":/etc/nginx/nginx.conf", "nginx:e2e")
	url := "http://" + addressIn(d, "proxy", "front") + "/?to="
	for _, name := range []string{"one", "two"} { // the second without a daemon
		harness.Eventually(t, 20*time.Second, "nginx reaches "+name, func() bool {
			body, err := harness.Fetch(url + name)
			return err == nil && strings.TrimSpace(body) == name
		})
		d.Term()
	}
}
