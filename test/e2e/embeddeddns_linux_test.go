// SPDX-License-Identifier: BSD-2-Clause

package e2e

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

	"satld/test/nettest"
	"satld/test/testutil"
)

const embeddedDNS = "127.0.0.11:53"

// stackOf returns the network stack of a container, which needs no daemon afterwards.
func (d *daemon) stackOf(name string) *nettest.NS {
	return nettest.Open(d.t, fmt.Sprintf("/proc/%d/ns/net", d.pidOf(name)))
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
	t.Parallel()
	d := loaded(t)
	d.docker("network", "create", "-d", "overlay", "--attachable", "front")
	d.docker("network", "create", "--internal", "sealed")
	d.docker("service", "create", "-q", "--no-resolve-image", "--name", "idle", "--replicas", "0", "--network", "front", "app:1")
	for name, network := range map[string]string{"asker": "front", "peer": "front", "inmate": "sealed"} {
		d.docker("run", "-d", "--name", name, "--network", network, "app:1")
	}
	asker, inmate := d.stackOf("asker"), d.stackOf("inmate")
	gateway := d.docker("inspect", "--format", "{{.NetworkSettings.Networks.sealed.Gateway}}", "inmate") + ":53"
	outer := map[string]string{"asker": d.addressIn("asker", "front"), "peer": d.addressIn("peer", "front"), "idle": "NOERROR", "inmate": "NXDOMAIN", externalName: externalAddr}
	inner := map[string]string{"inmate": d.addressIn("inmate", "sealed"), "peer": "NXDOMAIN", externalName: "NXDOMAIN"}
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
		d.term()
		check("after SIGTERM")
		d.programs = filepath.Join(d.dir, "programs")
		nettest.Must(t, os.MkdirAll(d.programs, 0o755))
		install(t, bin, d.programs)
		d.start()
	}
	shims := func() (pids []int) {
		for _, p := range procs("/proc") {
			if args := fmt.Sprint(p.args); strings.Contains(args, "shim") && strings.Contains(args, d.state) {
				pids = append(pids, p.pid)
			}
		}
		return pids
	}
	eventually(t, 20*time.Second, "the shim without containers ends", func() bool { return len(shims()) == 2 })
	stopLoad()

	d.docker("rm", "-f", "peer")
	outer["peer"] = "NXDOMAIN"
	check("after a removal")
	signal(t, d.cmd.Process.Pid, syscall.SIGSTOP)
	eventually(t, 20*time.Second, "the shim answers for a daemon that hangs", func() bool {
		return askFrom(asker, "udp", embeddedDNS, "asker") == outer["asker"]
	})
	signal(t, d.cmd.Process.Pid, syscall.SIGCONT)
	d.kill()
	for _, pid := range shims() {
		signal(t, pid, syscall.SIGKILL)
		eventually(t, 20*time.Second, "the shim ends", func() bool { return !processAlive(pid) })
	}
	d.start()
	check("after the loss of all sockets")
	d.docker("run", "-d", "--name", "peer", "--network", "front", "app:1")
	outer["peer"] = d.addressIn("peer", "front")
	check("after a start")
	eventually(t, 20*time.Second, "the shim has the last names", func() bool {
		d.kill()
		defer d.start()
		return askFrom(asker, "udp", embeddedDNS, "peer") == outer["peer"]
	})
	check("after a restart")
	d.docker("service", "ls") // the cluster is up
	d.kill()
	check("after SIGKILL")
}

// A task on another node keeps its name while the asker's daemon restarts.
func TestRemoteNamesInRestart(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	s.join(1, "worker")
	manager := s.nodes[0]
	manager.docker("network", "create", "-d", "overlay", "--attachable", "front")
	roles := []string{"manager", "worker"}
	for _, role := range roles {
		manager.docker("service", "create", "-q", "--no-resolve-image", "--name", role, "--network", "front",
			"--constraint", "node.role=="+role, "--update-monitor", "1s", "app:1")
	}
	for i, d := range s.nodes {
		other, remote := s.nodes[1-i], roles[1-i]
		asker, addr := d.stackOf(d.onlyContainer(roles[i]).ID), other.addressIn(other.onlyContainer(remote).ID, "front")
		eventually(t, 20*time.Second, remote+" resolves", func() bool { return askFrom(asker, "udp", embeddedDNS, remote) == addr })
		stop := keepAsking(t, asker, map[string]string{remote: addr})
		d.term()
		d.start()
		later := "after-" + roles[i]
		other.docker("create", "--name", later, "--network", "front", "app:1")
		// A worker cannot get an address until it has connected to the restarted manager.
		eventually(t, 30*time.Second, later+" starts", func() bool { _, _, err := other.try("start", later); return err == nil })
		laterAddr := other.addressIn(later, "front")
		eventually(t, 20*time.Second, "the other node reports again", func() bool { return askFrom(asker, "udp", embeddedDNS, later) == laterAddr })
		stop()
	}
}

// Port 53 is free for the host, for containers, and to be published.
func TestPort53(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	d, host := s.nodes[0], nettest.Open(t, netnsDir+s.nodeNS(0))
	d.docker("network", "create", "early")
	stop := serveAllNames(t, host, "0.0.0.0:53", "192.0.2.1")
	d.docker("network", "create", "late")
	d.docker("run", "-d", "--name", "asker", "--network", "late", "app:1")
	asker, want := d.stackOf("asker"), map[string]string{"asker": d.addressIn("asker", "late")}
	gateway := d.docker("inspect", "--format", "{{.NetworkSettings.Networks.late.Gateway}}", "asker") + ":53"
	serveAllNames(t, asker, "0.0.0.0:53", "192.0.2.2")
	expectNames(t, "beside other servers", asker, embeddedDNS, want)
	expectNames(t, "beside other servers", asker, gateway, want)
	expectNames(t, "the container's server", asker, "127.0.0.1:53", map[string]string{"asker": "192.0.2.2"})
	expectNames(t, "the host's server", asker, s.addr(0)+":53", map[string]string{"asker": "192.0.2.1"})
	d.refused("port is already allocated", "run", "--rm", "-p", "53:53/udp", "app:1", "true")

	stop()
	d.docker("run", "-d", "--name", "server", "--network", "early", "-p", "53:53/udp", "-p", "53:53", "app:1")
	serveAllNames(t, d.stackOf("server"), "0.0.0.0:53", "192.0.2.3")
	expectNames(t, "the published port", nettest.Open(t, netnsDir+s.clientNS()), s.addr(0)+":53", map[string]string{"asker": "192.0.2.3"})
	expectNames(t, "beside a published port", asker, embeddedDNS, want)
	expectNames(t, "beside a published port", asker, gateway, want)
}

// With --dns, containers' names resolve, and the given servers get all other queries.
func TestOwnResolvers(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	d.docker("network", "create", "open")
	d.docker("network", "create", "--internal", "sealed")
	d.docker("run", "-d", "--name", "server", "--network", "open", "--dns", "127.0.0.1", "app:1")
	addr := d.addressIn("server", "open")
	serveAllNames(t, d.stackOf("server"), "127.0.0.1:53", "192.0.2.1")
	serveAllNames(t, d.stackOf("server"), addr+":53", "192.0.2.2")
	expectNames(t, "on its loopback", d.stackOf("server"), embeddedDNS, map[string]string{"server": addr, externalName: "192.0.2.1"})

	d.docker("run", "-d", "--name", "asker", "--dns", addr, "app:1")
	nameserver := func() string { return d.docker("exec", "asker", "grep", "nameserver", "/etc/resolv.conf") }
	if got := nameserver(); got != "nameserver "+addr {
		t.Errorf("in the default network, resolv.conf has %q", got)
	}
	d.docker("network", "connect", "open", "asker")
	if got := d.docker("exec", "asker", "/app", "-lookup", "server"); got != addr {
		t.Errorf("with %q, server resolves to %q, want %s", nameserver(), got, addr)
	}
	d.docker("run", "-d", "--name", "inmate", "--network", "sealed", "--dns", uplink, "app:1")
	asker, inmate := d.stackOf("asker"), d.stackOf("inmate")
	for _, when := range []string{"with a daemon", "without a daemon"} {
		expectNames(t, when, asker, embeddedDNS, map[string]string{"server": addr, externalName: "192.0.2.2"})
		expectNames(t, when, inmate, embeddedDNS, map[string]string{externalName: "NXDOMAIN"})
		d.term()
	}
}

// nginx has a DNS client of its own, and configurations for Docker name its server.
func TestNginxResolver(t *testing.T) {
	t.Parallel()
	d := loaded(t)
	archive, err := nginxImage()
	skipWithoutPackages(t, err)
	d.docker("load", "-q", "-i", archive)
	conf := filepath.Join(t.TempDir(), "nginx.conf")
	nettest.Must(t, os.WriteFile(conf, []byte(`daemon off; user root; events {}
http { access_log off; server { listen 80; resolver 127.0.0.11; location / { set $to http://$arg_to; proxy_pass $to; } } }`), 0o644))
	d.docker("network", "create", "front")
	for _, name := range []string{"one", "two"} {
		d.docker("run", "-d", "--name", name, "--hostname", name, "--network", "front", "app:1")
	}
	d.docker("run", "-d", "--name", "proxy", "--network", "front", "-v", conf+":/etc/nginx/nginx.conf", "nginx:e2e")
	url := "http://" + d.addressIn("proxy", "front") + "/?to="
	for _, name := range []string{"one", "two"} { // the second without a daemon
		eventually(t, 20*time.Second, "nginx reaches "+name, func() bool {
			body, err := fetch(url + name)
			return err == nil && strings.TrimSpace(body) == name
		})
		d.term()
	}
}
