// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"

	"github.com/vishvananda/netns"
)

func (linux) addHub(s *Site) {
	s.T.Helper()
	s.IP("netns", "add", s.HubNS())
	s.T.Cleanup(func() { s.IP("netns", "del", s.HubNS()) })
	s.In(s.HubNS(), "link", "add", "wire", "type", "bridge")
	s.In(s.HubNS(), "link", "set", "wire", "up")
}

func (linux) plug(s *Site, ns, addr string) {
	s.T.Helper()
	s.IP("netns", "add", ns)
	s.T.Cleanup(func() { s.IP("netns", "del", ns) })
	s.In(s.HubNS(), "link", "add", ns, "up", "master", "wire", "type", "veth", "peer", "name", "eth0", "netns", ns)
	s.In(ns, "link", "set", "lo", "up")
	s.In(ns, "link", "set", "eth0", "up")
	s.lease(ns, addr)
}

func (linux) addAddr6(s *Site, ns, addr string) {
	s.In(ns, "addr", "add", addr+"/64", "dev", "eth0", "nodad")
}

func (linux) addAlias(s *Site, ns, addr string) { s.In(ns, "addr", "add", addr+"/32", "dev", "eth0") }

func (linux) setLink(s *Site, ns string, up bool) {
	state := "down"
	if up {
		state = "up"
	}
	s.In(s.HubNS(), "link", "set", ns, state)
}

func (linux) attach(s *Site, ns string, pid int) {
	s.IP("netns", "attach", ns, strconv.Itoa(pid))
	s.T.Cleanup(func() { s.IP("netns", "del", ns) })
}

// dial keeps its thread in the namespace
// only until the socket exists: a thread for each pending connection would cripple a load generator.
func (linux) dial(ctx context.Context, ns, network, addr string) (net.Conn, error) {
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

func (linux) tryTunnel(*testing.T) error { return nil }

func (linux) addParent(*Site, string, string) {} // any interface will do

func (linux) neighbour(ns, addr string) []string {
	return []string{"ip", "-n", ns, "neigh", "show", addr}
}
