// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"satld/test/testutil"
)

// NetnsDir holds the named network namespaces.
const NetnsDir = "/run/netns/"

// Site is a network of machines. Each node is a network namespace or a VNET jail with its own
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
	t.TempDir() // its first call registers the removal of all such directories, which must follow the end of the tasks that write there
	s := &Site{T: t, Prefix: fmt.Sprintf("se%x%d", os.Getpid(), daemons.Add(1))}
	local.addHub(s)
	local.plug(s, s.ClientNS(), "10.77.0.100")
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
	LinuxOnly(s.T, "a node with its own disk needs a mount namespace")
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
	local.plug(s, s.NodeNS(i), s.Addr(i))
	d := &Daemon{T: s.T, N: int(daemons.Add(1)), Network: "satl0", Subnet: "10.88", Netns: s.NodeNS(i), Programs: s.Programs, Extra: append([]string{
		"--listen-addr", "0.0.0.0:2377"}, extra...)}
	var err error
	if d.Dir, err = os.MkdirTemp(nodesDir, "satl-e2e-"); err != nil {
		s.T.Fatal(err)
	}
	d.State, d.Sock = filepath.Join(d.Dir, "state"), filepath.Join(d.Dir, "satl.sock")
	d.setUp()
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

// IP runs ip(8), which must succeed.
func (s *Site) IP(args ...string) {
	s.T.Helper()
	LinuxOnly(s.T, "changes the network with ip(8)")
	mustExecute(s.T, append([]string{"ip"}, args...)...)
}

// In is IP in a namespace.
func (s *Site) In(ns string, args ...string) {
	s.T.Helper()
	s.IP(append([]string{"-n", ns}, args...)...)
}

// Cut disconnects a node from the network, or reconnects it.
func (s *Site) Cut(i int, off bool) {
	s.T.Helper()
	local.setLink(s, s.NodeNS(i), !off)
}

// AddAddr6 gives a namespace an IPv6 address in a /64.
func (s *Site) AddAddr6(ns, addr string) {
	s.T.Helper()
	local.addAddr6(s, ns, addr)
}

// AddAlias gives a node one more IPv4 address.
func (s *Site) AddAlias(i int, addr string) {
	s.T.Helper()
	local.addAlias(s, s.NodeNS(i), addr)
}

// ContainerNS returns a name for DialIn of the network stack of a container's process.
func (s *Site) ContainerNS(pid int) string {
	s.T.Helper()
	ns := fmt.Sprint(s.Prefix, "p", pid)
	local.attach(s, ns, pid)
	return ns
}

// Join makes a node join the cluster of node 0.
func (s *Site) Join(i int, role string) {
	s.T.Helper()
	token := s.Nodes[0].Docker("swarm", "join-token", "-q", role)
	s.Nodes[i].Docker("swarm", "join", "--token", token, s.Addr(0)+":2377")
}

// DialIn opens a connection to an IP address from within a namespace.
func DialIn(ctx context.Context, ns, network, addr string) (net.Conn, error) {
	return local.dial(ctx, ns, network, addr)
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
