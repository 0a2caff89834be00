// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"runtime"
	"sync"
	"syscall"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"satld/internal/host/dnssockets"
	"satld/internal/host/nfbatch"
	"satld/traffic/dns"
)

// dialsInside is whether a container's own upstreams are asked from its network stack.
const dialsInside = true

// openInside opens sockets in a container's network namespace.
func openInside(_ context.Context, c Container, _ []string) (sockets, error) {
	path := c.NetNS
	if path == "" {
		path = fmt.Sprintf("/proc/%d/ns/net", c.Pid)
	}
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path, err)
	}
	defer ns.Close()
	leave, err := enter(ns)
	if err != nil {
		return nil, err
	}
	defer leave()
	var s sockets
	s, err = dnssockets.Listen(netip.AddrPortFrom(dnssockets.Addr, divertedPort))
	if err != nil {
		return nil, err
	}
	rules, err := divert(tableName, nfbatch.Owned, []netip.Addr{dnssockets.Addr})
	if err != nil { // before Linux 5.13
		rules, err = divert(tableName, 0, []netip.Addr{dnssockets.Addr})
	}
	if err != nil { // without nftables
		s.close()
		return dnssockets.Listen(netip.AddrPortFrom(dnssockets.Addr, port))
	}
	return append(s, rules...), nil
}

// divertGateways returns a socket that diverts the DNS of gateways while it is open. Each table has
// its own name, so that it exists before the last one is deleted.
func divertGateways(addrs []netip.Addr) (sockets, error) {
	return divert(nfbatch.OwnedName(tableName+"-"+rand.Text()[:8]), nfbatch.Owned, addrs)
}

// canDivert reports whether the kernel supports divertGateways.
func canDivert() bool {
	s, err := divertGateways(nil)
	s.close()
	return err == nil
}

// enter moves the calling goroutine into a container's network namespace, until it calls leave.
func enter(ns netns.NsHandle) (leave func(), err error) {
	runtime.LockOSThread()
	host, err := netns.Get()
	if err != nil {
		runtime.UnlockOSThread()
		return nil, fmt.Errorf("open the host's network namespace: %w", err)
	}
	if ns.Equal(host) { // the container has ended, and another process has its pid
		err = os.ErrProcessDone
	} else {
		err = netns.Set(ns)
	}
	if err != nil {
		runtime.UnlockOSThread()
		return nil, errors.Join(fmt.Errorf("enter network namespace: %w", err), host.Close())
	}
	return sync.OnceFunc(func() {
		defer host.Close()
		if netns.Set(host) == nil { // otherwise the thread ends with the goroutine
			runtime.UnlockOSThread()
		}
	}), nil
}

// dialerBeside returns a function that connects from the network namespace of a socket.
func dialerBeside(socket *net.UDPConn) dns.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := socket.SyscallConn()
		if err != nil {
			return nil, err
		}
		var fd int
		if closed := raw.Control(func(s uintptr) { fd, err = unix.IoctlRetInt(int(s), unix.SIOCGSKNS) }); closed != nil || err != nil {
			return nil, fmt.Errorf("find network namespace: %w", errors.Join(closed, err))
		}
		defer unix.Close(fd)
		leave, err := enter(netns.NsHandle(fd))
		if err != nil {
			return nil, err
		}
		defer leave()
		// The socket exists when Control is called, so the wait for a connection needs no thread.
		dialer := net.Dialer{Control: func(string, string, syscall.RawConn) error { leave(); return nil }}
		return dialer.DialContext(ctx, network, address)
	}
}
