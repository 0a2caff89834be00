// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/pires/go-proxyproto"

	"satld/test/testutil"
	"satld/traffic/redirect"
)

// serveProxied starts a server that requires a PROXY protocol header. It answers with the
// addresses of the client and of what the client dialled.
func serveProxied(t *testing.T, last byte) netip.AddrPort {
	t.Helper()
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, last)})
	must(t, err)
	t.Cleanup(func() { l.Close() })
	proxied := &proxyproto.Listener{Listener: l, ConnPolicy: func(proxyproto.ConnPolicyOptions) (proxyproto.Policy, error) { return proxyproto.REQUIRE, nil }}
	go func() {
		for {
			c, err := proxied.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte(c.RemoteAddr().String() + " " + c.LocalAddr().String() + "\n")) // ends with the client
			c.Close()
		}
	}()
	return l.Addr().(*net.TCPAddr).AddrPort()
}

func proxied(port uint16, endpoints ...netip.AddrPort) redirect.Pool {
	return redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: port, ProxyProtocol: true}, Endpoints: endpoints}
}

// A port with ProxyProtocol is served on every address of the host, and each connection begins
// with the header.
func TestProxyProtocol(t *testing.T) {
	for name, only := range map[string]bool{"beside other ports": false, "alone": true} {
		t.Run(name, func(t *testing.T) {
			f, port := start(t, func(c *Config) { c.IPv4Redirected = only }), testutil.FreePort(t)
			must(t, f.Apply(t.Context(), pools(proxied(port, serveProxied(t, 2)))))
			for _, to := range []netip.Addr{loopback, own, netip.MustParseAddr("127.0.0.99")} {
				c, err := dial(t, to, port)
				must(t, err)
				if got, err := hear(c); got != c.LocalAddr().String()+" "+c.RemoteAddr().String() {
					t.Errorf("%s: the server sees %q, %v", to, got, err)
				}
			}
			must(t, f.Apply(t.Context(), pools(proxied(port))))
			if _, err := ask(t, loopback, port); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("an empty pool: %v", err)
			}
		})
	}
}

// While a rollout turns the header on or off, each task gets what it expects.
func TestBothKindsOfEndpoints(t *testing.T) {
	f, port := start(t, func(c *Config) { c.IPv4Redirected = true }), testutil.FreePort(t)
	plain, withHeader := serve(t, 2), serveProxied(t, 3)
	both := proxied(port, plain.at, withHeader)
	both.Plain = []netip.AddrPort{plain.at}
	must(t, f.Apply(t.Context(), pools(both)))
	answers := map[bool]int{}
	for range 6 {
		got, err := ask(t, loopback, port)
		must(t, err)
		answers[got == "2"]++
	}
	if answers[true] != 3 || answers[false] != 3 {
		t.Errorf("the task without a header answered %d times, the other one %d times", answers[true], answers[false])
	}
	// The packet filter takes over after Apply: until the next one, the port still answers.
	must(t, f.Apply(t.Context(), pools(at(port, plain))))
	if got, err := ask(t, loopback, port); got != "2" {
		t.Errorf("during the change to the packet filter: %q, %v", got, err)
	}
	must(t, f.Apply(t.Context(), pools(at(port, plain))))
	if _, err := ask(t, loopback, port); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a port for the packet filter: %v", err)
	}
}

// Another program that listens on the port keeps it, and operators learn that.
func TestTakenProxiedPort(t *testing.T) {
	f, port := start(t, func(c *Config) { c.IPv4Redirected = true }), testutil.FreePort(t)
	taken, err := net.Listen("tcp4", netip.AddrPortFrom(loopback, port).String())
	must(t, err)
	server := serveProxied(t, 2)
	must(t, f.Apply(t.Context(), pools(proxied(port, server))))
	if w := f.Warnings(); len(w) != 1 || !strings.Contains(w[0], "is in use by another program") {
		t.Errorf("warnings %q", w)
	}
	taken.Close()
	f.retry(t.Context())
	if got, err := ask(t, loopback, port); err != nil || len(f.Warnings()) != 0 {
		t.Errorf("once it is free: %q, %v, warnings %q", got, err, f.Warnings())
	}
}
