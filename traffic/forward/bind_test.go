// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// While an update restricts a port to one address, the forwarder listens both there and on all.
func TestOneAddressBesideAll(t *testing.T) {
	f, port := start(t, func(c *Config) { c.IPv4Redirected = true }), testutil.FreePort(t)
	all, single := proxied(port, serveProxied(t, 1)), proxied(port, serveProxied(t, 2))
	single.HostIP = own
	listening := func(a netip.Addr) bool {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.port(number{"tcp", port}).sockets[a] != nil
	}
	must(t, f.Apply(t.Context(), pools(all)))
	must(t, f.Apply(t.Context(), pools(all, single)))
	if !listening(own) || !listening(netip.IPv4Unspecified()) || len(f.Taken()) > 0 {
		t.Fatalf("not both are served: %v, taken %v", f.Warnings(), f.Taken())
	}
	f.mu.Lock()
	for at, s := range f.port(number{"tcp", port}).sockets {
		if shared, err := unix.GetsockoptInt(s.fd, unix.SOL_SOCKET, unix.SO_REUSEPORT); err != nil || shared != 0 {
			t.Errorf("other programs may share %s (%v)", at, err)
		}
	}
	f.mu.Unlock()

	must(t, f.Apply(t.Context(), pools(single)))
	if _, err := ask(t, loopback, port); !errors.Is(err, syscall.ECONNREFUSED) || !listening(own) {
		t.Errorf("after the update, another address gives %v", err)
	}
	must(t, f.Apply(t.Context(), pools(all)))
	if !listening(own) || !listening(netip.IPv4Unspecified()) {
		t.Errorf("the rollback has closed a socket: %v", f.Warnings())
	}
	must(t, f.Apply(t.Context(), pools()))
	if listening(own) {
		t.Error("the socket on one address outlives the port")
	}
}
