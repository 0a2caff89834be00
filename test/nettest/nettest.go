// SPDX-License-Identifier: BSD-2-Clause

//go:build linux

// Package nettest isolates tests from the machine: it starts the test binary again in
// new network and mount namespaces. Interfaces, routes and packet filter tables that a
// test creates do not affect the machine, and disappear with the process. Tests can
// create further namespaces as clients and containers.
package nettest

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

const inside = "SATL_NETTEST_INSIDE"

// Main runs a package's tests in new namespaces. Without root it runs them directly,
// and Require skips the tests that need the namespaces.
func Main(m *testing.M) { os.Exit(Run(m.Run)) }

// Inside reports whether this process runs in the new namespaces.
func Inside() bool { return os.Getenv(inside) != "" }

// Outside returns the beginning of a command line that must run in the machine's own
// network, where the parent process still is. The command starts in the root directory.
func Outside() []string {
	if !Inside() {
		return nil
	}
	return []string{"nsenter", "--target", strconv.Itoa(os.Getppid()), "--net", "--mount", "--"}
}

// Run is like Main, but returns the exit code, for packages that do more before or after
// their tests. Code before Run is executed twice, outside and inside the namespaces.
func Run(tests func() int) int {
	if !testutil.Privileged() {
		return tests()
	}
	if Inside() {
		// Hide the names of the machine's namespaces.
		err := os.MkdirAll("/run/netns", 0o755)
		if err == nil {
			err = unix.Mount("tmpfs", "/run/netns", "tmpfs", 0, "")
		}
		if err != nil {
			panic(fmt.Errorf("nettest: mount a private /run/netns: %w", err))
		}
		return tests()
	}
	self, err := os.Executable()
	if err != nil {
		panic(err)
	}
	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Env = append(os.Environ(), inside+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET | syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	runtime.LockOSThread() // Pdeathsig refers to the thread
	if err := cmd.Run(); err != nil {
		if cmd.ProcessState == nil {
			fmt.Fprintln(os.Stderr, "nettest: cannot create a network namespace, running tests without it:", err)
			return tests()
		}
		return max(cmd.ProcessState.ExitCode(), 1)
	}
	return 0
}

// Require skips the test if it does not run in the new namespaces.
func Require(t testing.TB) {
	t.Helper()
	if !Inside() {
		t.Skip("SKIPPED: needs root, to create a network namespace")
	}
	lo, err := netlink.LinkByName("lo")
	if err == nil {
		err = netlink.LinkSetUp(lo)
	}
	Must(t, err)
}

// WithoutProtocolNames empties /etc/protocols until the test ends. A minimal Debian lacks the file.
func WithoutProtocolNames(t testing.TB) {
	t.Helper()
	Require(t)
	const path = "/etc/protocols"
	if err := unix.Mount(os.DevNull, path, "", unix.MS_BIND, ""); !errors.Is(err, os.ErrNotExist) {
		Must(t, err)
		t.Cleanup(func() { Must(t, unix.Unmount(path, unix.MNT_DETACH)) })
	}
}

// Forget deletes all tracked connections. conntrack still has those of earlier tests,
// and would send a client that uses the same port again to the old task.
func Forget(t testing.TB) {
	t.Helper()
	Must(t, netlink.ConntrackTableFlush(netlink.ConntrackTable))
}

// Must fails the test on an error.
func Must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// NS is a further network namespace: a client or a container.
type NS struct{ file *os.File }

// New creates a namespace that exists until the test ends.
func New(t testing.TB) *NS {
	t.Helper()
	type result struct {
		f   *os.File
		err error
	}
	done := make(chan result)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends here
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			done <- result{nil, err}
			return
		}
		f, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid()))
		done <- result{f, err}
	}()
	r := <-done
	Must(t, r.err)
	t.Cleanup(func() { r.f.Close() })
	return &NS{file: r.f}
}

// Open opens the namespace at path.
func Open(t testing.TB, path string) *NS {
	t.Helper()
	f, err := os.Open(path)
	Must(t, err)
	t.Cleanup(func() { f.Close() })
	return &NS{file: f}
}

// Do runs f in the namespace. Sockets that it opens stay there.
func (n *NS) Do(f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread()
		if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- err
			return
		}
		done <- f()
	}()
	return <-done
}

// Join connects the namespace to the host with a veth pair. The outer end joins
// the given bridge or, if that is "", gets hostAddr. The default route leads to
// gateway.
func (n *NS) Join(t testing.TB, hostName, bridge string, hostAddr, addr netip.Prefix, gateway netip.Addr) {
	t.Helper()
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.Flags = hostName, net.FlagUp
	if bridge != "" {
		b, err := netlink.LinkByName(bridge)
		Must(t, err)
		attrs.MasterIndex = b.Attrs().Index
	}
	Must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: "eth0", PeerNamespace: netlink.NsFd(n.file.Fd())}))
	outer, err := netlink.LinkByName(hostName)
	Must(t, err)
	t.Cleanup(func() { _ = netlink.LinkDel(outer) })
	if bridge != "" {
		Must(t, netlink.LinkSetHairpin(outer, true)) // as package network does
	}
	if hostAddr.IsValid() {
		Must(t, netlink.AddrAdd(outer, &netlink.Addr{IPNet: ipNet(hostAddr)}))
	}
	h, err := netlink.NewHandleAt(netns.NsHandle(n.file.Fd()), unix.NETLINK_ROUTE)
	Must(t, err)
	defer h.Close()
	lo, err := h.LinkByName("lo")
	Must(t, err)
	Must(t, h.LinkSetUp(lo))
	eth, err := h.LinkByName("eth0")
	Must(t, err)
	Must(t, h.AddrAdd(eth, &netlink.Addr{IPNet: ipNet(addr)}))
	Must(t, h.LinkSetUp(eth))
	if gateway.IsValid() {
		Must(t, h.RouteAdd(&netlink.Route{LinkIndex: eth.Attrs().Index, Gw: gateway.AsSlice()}))
	}
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), 32)}
}

// family returns the end of the network's name for an address to listen on.
func family(addr string) string {
	if strings.HasPrefix(addr, "[") {
		return "6"
	}
	return "4"
}

// Serve answers each TCP connection on addr in the namespace with text, until
// the test ends.
func (n *NS) Serve(t testing.TB, addr, text string) {
	t.Helper()
	n.Handle(t, addr, func(c net.Conn) { _, _ = c.Write([]byte(text)) })
}

// Handle serves TCP connections to addr in the namespace concurrently until the
// test ends. It closes each connection after handle returns.
func (n *NS) Handle(t testing.TB, addr string, handle func(c net.Conn)) {
	t.Helper()
	var l net.Listener
	Must(t, n.Do(func() (err error) { l, err = net.Listen("tcp"+family(addr), addr); return err }))
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				handle(c)
			}()
		}
	}()
}

// ServeUDP answers each datagram on addr in the namespace with text.
func (n *NS) ServeUDP(t testing.TB, addr, text string) {
	t.Helper()
	var c net.PacketConn
	Must(t, n.Do(func() (err error) { c, err = net.ListenPacket("udp"+family(addr), addr); return err }))
	t.Cleanup(func() { c.Close() })
	go func() {
		buf := make([]byte, 2048)
		for {
			_, from, err := c.ReadFrom(buf)
			if err != nil {
				return
			}
			_, _ = c.WriteTo([]byte(text), from)
		}
	}()
}

// Dial connects from the namespace, or from the host if n is nil.
func (n *NS) Dial(network, addr string) (c net.Conn, err error) {
	dial := func() (err error) { c, err = net.DialTimeout(network, addr, 2*time.Second); return err }
	if n == nil {
		return c, dial()
	}
	return c, n.Do(dial)
}

// Ask connects and returns what the server sends. Over UDP it first sends a
// datagram.
func (n *NS) Ask(network, addr string) (string, error) {
	c, err := n.Dial(network, addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if local, udp := c.LocalAddr().(*net.UDPAddr); udp && !freshPort(local.Port) {
		return n.Ask(network, addr)
	}
	return Exchange(c)
}

// recentPorts has the source ports of the last questions over UDP.
var recentPorts struct {
	sync.Mutex
	ports []int
}

// freshPort records a source port, and reports whether no recent question had it. Otherwise the
// packet filter would take the next one for part of the old flow.
func freshPort(port int) bool {
	const remembered = 1000
	r := &recentPorts
	r.Lock()
	defer r.Unlock()
	if slices.Contains(r.ports, port) {
		return false
	}
	r.ports = append(r.ports[max(0, len(r.ports)-remembered):], port)
	return true
}

// Exchange returns one answer. If c is UDP it first sends a datagram.
func Exchange(c net.Conn) (string, error) {
	_ = c.SetDeadline(time.Now().Add(2 * time.Second))
	if _, udp := c.(*net.UDPConn); udp {
		if _, err := c.Write([]byte("?")); err != nil {
			return "", err
		}
	}
	buf := make([]byte, 2048)
	k, err := c.Read(buf)
	return string(buf[:k]), err
}
