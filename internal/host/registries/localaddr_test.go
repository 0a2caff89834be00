// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// boundConn loses what it sends once its host has another address.
type boundConn struct {
	net.Conn
	local net.IP
	host  *atomic.Pointer[net.IPNet]
}

func (c boundConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: c.local} }

func (c boundConn) Write(p []byte) (int, error) {
	if !c.local.Equal(c.host.Load().IP) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func TestRequestAfterAddressChange(t *testing.T) {
	for _, protocol := range []string{"http/1.1", "h2"} {
		t.Run(protocol, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newInternet(t)
				n.serve("example.com:443", &tls.Config{NextProtos: []string{protocol}}, func(http.ResponseWriter, *http.Request) {})
				var host atomic.Pointer[net.IPNet]
				c := n.client(insecure("example.com"))
				c.hostAddrs = func() ([]net.Addr, error) { return []net.Addr{host.Load()}, nil }
				dial, dials := c.dial, 0
				c.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
					dials++
					conn, err := dial(ctx, network, addr)
					return boundConn{conn, host.Load().IP, &host}, err
				}
				begun := time.Now()
				for _, addr := range []string{"192.0.2.1", "192.0.2.1", "192.0.2.2", "192.0.2.2"} {
					host.Store(&net.IPNet{IP: net.ParseIP(addr)})
					if err := c.Login(t.Context(), "example.com", me); err != nil {
						t.Fatalf("from %s: %v", addr, err)
					}
					synctest.Wait()
				}
				if took := time.Since(begun); took > 0 || dials != 2 {
					t.Errorf("%d connections in %v, want one for each address and no wait", dials, took)
				}
			})
		})
	}
}
