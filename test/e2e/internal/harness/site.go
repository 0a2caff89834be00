// SPDX-License-Identifier: BSD-2-Clause

package harness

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

	"github.com/vishvananda/netns"

	"satld/internal/resolvconf"
	"satld/test/testutil"
)

// NetnsDir holds the named network namespaces.
const NetnsDir = "/run/netns/"

// Site is a network of machines. Each node is a network namespace with its own
// satld, and one more namespace is for clients.
type Site struct {
	T      *testing.T
	Prefix string // of the namespaces' names
	Nodes  []*Daemon

	Programs string // see Daemon.Programs; for the nodes that are added next

	addrs sync.Map // those of SetAddr, by the index of the node
}

// NewSite starts n nodes, each as a separate cluster. Node i has the address
// 10.77.0.(i+1), and the client 10.77.0.100.
func NewSite(t *testing.T, n int, extra ...string) *Site {
	t.Helper()
	RequireTools(t)
	s := &Site{T: t, Prefix: fmt.Sprintf("se%x%d", os.Getpid(), daemons.Add(1))}
	s.IP("netns", "add", s.HubNS())
	t.Cleanup(func() { s.IP("netns", "del", s.HubNS()) })
	s.In(s.HubNS(), "link", "add", "wire", "type", "bridge")
	s.In(s.HubNS(), "link", "set", "wire", "up")
	s.plug(s.ClientNS(), "10.77.0.100")
	for range n {
		s.AddNode(extra...)
	}
	return s
}

// AddNode starts another node.
func (s *Site) AddNode(extra ...string) *Daemon {
	s.T.Helper()
	d := s.addMachine(extra...)
	d.Start()
	d.loadApp()
	return d
}

// AddNodeWithDisk starts another node, which has its own, empty file system at dir. Its mount namespace
// keeps a copy of the mounts that other tests have at that moment, until they remove the mount points.
func (s *Site) AddNodeWithDisk(dir string) *Daemon {
	s.T.Helper()
	// This process keeps the namespace while the daemon restarts.
	holder := exec.Command("unshare", "--mount", "sh", "-ec", `mount -t tmpfs -o mode=755 disk "$0"; echo disk is ready; exec sleep infinity`, dir)
	output := new(testutil.Buffer)
	holder.Stdout, holder.Stderr = output, output
	if err := StartTied(holder); err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(func() {
		Signal(s.T, holder.Process.Pid, syscall.SIGKILL)
		_ = holder.Wait() // reports the signal
	})
	output.Await(s.T, "disk is ready")

	d := s.addMachine()
	d.mountsOf = fmt.Sprint("/proc/", holder.Process.Pid)
	d.Start()
	d.loadApp()
	return d
}

// addMachine adds a node whose daemon has never run.
func (s *Site) addMachine(extra ...string) *Daemon {
	s.T.Helper()
	i := len(s.Nodes)
	s.plug(s.NodeNS(i), s.Addr(i))
	d := &Daemon{T: s.T, N: int(daemons.Add(1)), Network: "satl0", Subnet: "10.88", Netns: s.NodeNS(i), Programs: s.Programs, Extra: append([]string{
		"--listen-addr", "0.0.0.0:2377"}, extra...)}
	var err error
	if d.Dir, err = os.MkdirTemp(nodesDir, "satl-e2e-"); err != nil {
		s.T.Fatal(err)
	}
	d.State, d.Sock = filepath.Join(d.Dir, "state"), filepath.Join(d.Dir, "satl.sock")
	if d.Log, err = os.Create(filepath.Join(d.Dir, "satld.log")); err != nil {
		s.T.Fatal(err)
	}
	s.T.Cleanup(d.destroy)
	s.Nodes = append(s.Nodes, d)
	return d
}

// HubNS returns the name of the namespace with the common bridge.
func (s *Site) HubNS() string { return s.Prefix + "h" }

// ClientNS returns the name of the client's namespace.
func (s *Site) ClientNS() string { return s.Prefix + "c" }

// NodeNS returns the name of a node's namespace.
func (s *Site) NodeNS(i int) string { return fmt.Sprintf("%sn%d", s.Prefix, i) }

// Addr returns a node's address.
func (s *Site) Addr(i int) string {
	if addr, changed := s.addrs.Load(i); changed {
		return addr.(string)
	}
	return fmt.Sprintf("10.77.0.%d", i+1)
}

// plug creates a namespace with one interface on the common bridge.
func (s *Site) plug(ns, addr string) {
	s.T.Helper()
	s.IP("netns", "add", ns)
	s.T.Cleanup(func() { s.IP("netns", "del", ns) })
	s.In(s.HubNS(), "link", "add", ns, "up", "master", "wire", "type", "veth", "peer", "name", "eth0", "netns", ns)
	s.In(ns, "link", "set", "lo", "up")
	s.In(ns, "link", "set", "eth0", "up")
	s.lease(ns, addr)
}

// lease gives a namespace its address and routes.
func (s *Site) lease(ns, addr string) {
	s.T.Helper()
	s.In(ns, "addr", "add", addr+"/24", "dev", "eth0")
	s.In(ns, "route", "add", "default", "via", "10.77.0.254")
	// A site has no internet. Without this, each question to a registry would wait for the timeouts of DNS.
	conf, err := os.ReadFile(resolvconf.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.T.Fatal(err)
	}
	for _, server := range resolvconf.Parse(conf).Servers {
		if addr := server.Addr(); addr.Is4() && !addr.IsLoopback() {
			s.In(ns, "route", "replace", "unreachable", addr.String())
		}
	}
}

// IP runs ip(8), which must succeed.
func (s *Site) IP(args ...string) {
	s.T.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		s.T.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// In is IP in a namespace.
func (s *Site) In(ns string, args ...string) {
	s.T.Helper()
	s.IP(append([]string{"-n", ns}, args...)...)
}

// Cut disconnects a node from the network, or reconnects it.
func (s *Site) Cut(i int, off bool) {
	s.T.Helper()
	state := "up"
	if off {
		state = "down"
	}
	s.In(s.HubNS(), "link", "set", s.NodeNS(i), state)
}

// Join makes a node join the cluster of node 0.
func (s *Site) Join(i int, role string) {
	s.T.Helper()
	token := s.Nodes[0].Docker("swarm", "join-token", "-q", role)
	s.Nodes[i].Docker("swarm", "join", "--token", token, s.Addr(0)+":2377")
}

// DialIn opens a connection to an IP address from within a network namespace. Its thread is there
// only until the socket exists: a thread for each pending connection would cripple a load generator.
func DialIn(ctx context.Context, ns, network, addr string) (net.Conn, error) {
	there, err := netns.GetFromPath(NetnsDir + ns)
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

// Fetch sends a GET request from the client's namespace over a new connection. addr may include a path.
func (s *Site) Fetch(addr string) (string, error) {
	if !strings.Contains(addr, "/") {
		addr += "/"
	}
	return fetchVia(func(ctx context.Context, network, addr string) (net.Conn, error) {
		return DialIn(ctx, s.ClientNS(), network, addr)
	}, "http://"+addr)
}

// ClusterNode is a row of `docker node ls`.
type ClusterNode struct {
	ID, Hostname, Status, Availability, ManagerStatus string
	Self                                              bool
}

// ClusterNodes returns the rows of `docker node ls`.
func (d *Daemon) ClusterNodes() (out []ClusterNode) {
	d.T.Helper()
	for line := range strings.Lines(d.Docker("node", "ls", "--format", "{{json .}}")) {
		var n ClusterNode
		if err := json.Unmarshal([]byte(line), &n); err != nil {
			d.T.Fatalf("%v: %s", err, line)
		}
		out = append(out, n)
	}
	return out
}
