// SPDX-License-Identifier: BSD-2-Clause

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"

	"satld/internal/resolvconf"

	"github.com/vishvananda/netns"
)

const netnsDir = "/run/netns/"

// site is a network of machines. Each node is a network namespace with its own
// satld, and one more namespace is for clients.
type site struct {
	t      *testing.T
	prefix string // of the namespaces' names
	nodes  []*daemon

	programs string // see daemon.programs; for the nodes that are added next
}

// newSite starts n nodes, each as a separate cluster. Node i has the address
// 10.77.0.(i+1), and the client 10.77.0.100.
func newSite(t *testing.T, n int, extra ...string) *site {
	t.Helper()
	requireTools(t)
	s := &site{t: t, prefix: fmt.Sprintf("se%x%d", os.Getpid(), daemons.Add(1))}
	s.ip("netns", "add", s.hubNS())
	t.Cleanup(func() { s.ip("netns", "del", s.hubNS()) })
	s.in(s.hubNS(), "link", "add", "wire", "type", "bridge")
	s.in(s.hubNS(), "link", "set", "wire", "up")
	s.plug(s.clientNS(), "10.77.0.100")
	for range n {
		s.addNode(extra...)
	}
	return s
}

// addNode starts another node.
func (s *site) addNode(extra ...string) *daemon {
	s.t.Helper()
	i := len(s.nodes)
	s.plug(s.nodeNS(i), s.addr(i))
	d := &daemon{t: s.t, n: int(daemons.Add(1)), network: "satl0", subnet: "10.88", netns: s.nodeNS(i), programs: s.programs, extra: append([]string{
		"--listen-addr", "0.0.0.0:2377"}, extra...)}
	var err error
	if d.dir, err = os.MkdirTemp(nodesDir, "satl-e2e-"); err != nil {
		s.t.Fatal(err)
	}
	d.state, d.sock = filepath.Join(d.dir, "state"), filepath.Join(d.dir, "satl.sock")
	if d.log, err = os.Create(filepath.Join(d.dir, "satld.log")); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(d.destroy)
	d.start()
	d.loadApp()
	s.nodes = append(s.nodes, d)
	return d
}

func (s *site) hubNS() string       { return s.prefix + "h" }
func (s *site) clientNS() string    { return s.prefix + "c" }
func (s *site) nodeNS(i int) string { return fmt.Sprintf("%sn%d", s.prefix, i) }
func (s *site) addr(i int) string   { return fmt.Sprintf("10.77.0.%d", i+1) }

// plug creates a namespace with one interface on the common bridge.
func (s *site) plug(ns, addr string) {
	s.t.Helper()
	s.ip("netns", "add", ns)
	s.t.Cleanup(func() { s.ip("netns", "del", ns) })
	s.in(s.hubNS(), "link", "add", ns, "up", "master", "wire", "type", "veth", "peer", "name", "eth0", "netns", ns)
	s.in(ns, "link", "set", "lo", "up")
	s.in(ns, "link", "set", "eth0", "up")
	s.in(ns, "addr", "add", addr+"/24", "dev", "eth0")
	s.in(ns, "route", "add", "default", "via", "10.77.0.254")
	// A site has no internet. Without this, each question to a registry would wait for the timeouts of DNS.
	conf, err := os.ReadFile(resolvconf.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.t.Fatal(err)
	}
	for _, server := range resolvconf.Parse(conf).Servers {
		if addr := server.Addr(); addr.Is4() && !addr.IsLoopback() {
			s.in(ns, "route", "replace", "unreachable", addr.String())
		}
	}
}

func (s *site) ip(args ...string) {
	s.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		s.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

func (s *site) in(ns string, args ...string) {
	s.t.Helper()
	s.ip(append([]string{"-n", ns}, args...)...)
}

// cut disconnects a node from the network, or reconnects it.
func (s *site) cut(i int, off bool) {
	s.t.Helper()
	state := "up"
	if off {
		state = "down"
	}
	s.in(s.hubNS(), "link", "set", s.nodeNS(i), state)
}

// join makes a node join the cluster of node 0.
func (s *site) join(i int, role string) {
	s.t.Helper()
	token := s.nodes[0].docker("swarm", "join-token", "-q", role)
	s.nodes[i].docker("swarm", "join", "--token", token, s.addr(0)+":2377")
}

// dialIn opens a connection to an IP address from within a network namespace. Its thread is there
// only until the socket exists: a thread for each pending connection would cripple a load generator.
func dialIn(ctx context.Context, ns, network, addr string) (net.Conn, error) {
	there, err := netns.GetFromPath(netnsDir + ns)
	if err != nil {
		return nil, err
	}
	defer there.Close()
	runtime.LockOSThread()
	home, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return nil, err
	}
	defer home.Close()
	leave := sync.OnceFunc(func() {
		if err := netns.Set(home); err != nil {
			panic(fmt.Errorf("leave network namespace %s: %w", ns, err))
		}
		runtime.UnlockOSThread()
	})
	defer leave()
	if err := netns.Set(there); err != nil {
		return nil, err
	}
	d := net.Dialer{Control: func(string, string, syscall.RawConn) error { leave(); return nil }}
	return d.DialContext(ctx, network, addr)
}

// fetch sends a GET request from the client's namespace over a new connection. addr may include a path.
func (s *site) fetch(addr string) (string, error) {
	if !strings.Contains(addr, "/") {
		addr += "/"
	}
	return fetchVia(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return dialIn(ctx, s.clientNS(), network, addr)
	}, "http://"+addr)
}

// clusterNode is a row of `docker node ls`.
type clusterNode struct {
	ID, Hostname, Status, Availability, ManagerStatus string
	Self                                              bool
}

func (d *daemon) clusterNodes() (out []clusterNode) {
	d.t.Helper()
	for line := range strings.Lines(d.docker("node", "ls", "--format", "{{json .}}")) {
		var n clusterNode
		if err := json.Unmarshal([]byte(line), &n); err != nil {
			d.t.Fatalf("%v: %s", err, line)
		}
		out = append(out, n)
	}
	return out
}
