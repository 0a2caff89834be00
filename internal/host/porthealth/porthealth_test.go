// SPDX-License-Identifier: BSD-2-Clause

package porthealth

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// Endpoints behave according to their ports.
var (
	accepts = netip.MustParseAddrPort("192.0.2.1:1")
	refuses = netip.MustParseAddrPort("192.0.2.1:2")
	silent  = netip.MustParseAddrPort("192.0.2.1:3")
)

type node struct {
	out       string
	endpoints []netip.AddrPort
	stale     bool
}

func (n *node) checker() *Checker {
	return &Checker{
		OutOfService: func() string { return n.out },
		Endpoints:    func(Port) ([]netip.AddrPort, bool) { return n.endpoints, !n.stale },
		dial: func(ctx context.Context, _, addr string) (net.Conn, error) {
			switch addr {
			case accepts.String():
				conn, _ := net.Pipe()
				return conn, nil
			case refuses.String():
				return nil, syscall.ECONNREFUSED
			}
			<-ctx.Done()
			return nil, ctx.Err()
		},
	}
}

func TestAnswers(t *testing.T) {
	pool := func(e ...netip.AddrPort) []netip.AddrPort { return e }
	for _, c := range []struct {
		node   node
		port   string
		status int
		body   string
	}{
		{node{endpoints: pool(accepts)}, "8080", 200, `"Port":"8080/tcp","Healthy":true`},
		{node{endpoints: pool(accepts, refuses)}, "8080/tcp", 200, ruleServed},
		{node{endpoints: pool(silent)}, "53/udp", 200, "53/udp"},
		{node{endpoints: pool(accepts), out: "it is drained"}, "8080", 503, "it is drained"},
		{node{endpoints: pool(accepts), stale: true}, "8080", 503, ruleNoFilter},
		{node{}, "8080", 503, ruleNoEndpoint},
		{node{endpoints: pool(refuses)}, "8080", 503, ruleUnreachable},
		{node{endpoints: pool(accepts, silent)}, "8080", 503, ruleUnreachable},
		{node{}, "0", 400, "from 1 to 65535"},
		{node{}, "65536", 400, "from 1 to 65535"},
		{node{}, "http", 400, `"http"`},
		{node{}, "80/icmp", 400, `"80/icmp"`},
	} {
		synctest.Test(t, func(t *testing.T) {
			mux := http.NewServeMux()
			c.node.checker().Mount(mux)
			for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodOptions} {
				w := httptest.NewRecorder()
				mux.ServeHTTP(w, httptest.NewRequest(method, "/satl/v1/ports/"+c.port+"/health", nil))
				if w.Code != c.status || !strings.Contains(w.Body.String(), c.body) {
					t.Errorf("%s %s on %+v: got %d %s", method, c.port, c.node, w.Code, w.Body)
				}
			}
		})
	}
}

// One endpoint that never answers must not take all restarted nodes out of their load balancer.
func TestProofEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{endpoints: []netip.AddrPort{accepts, silent}}
		c, port, begun := n.checker(), Port{Number: 8080, Proto: "tcp"}, time.Now()
		for !c.Check(port).Healthy && time.Since(begun) < time.Hour {
			time.Sleep(time.Second)
		}
		if took := time.Since(begun); took < patience || took > 2*patience {
			t.Errorf("the port is healthy after %v", took)
		}
		c.dial = func(context.Context, string, string) (net.Conn, error) { panic("a proven port is tried again") }
		if v := c.Check(port); !v.Healthy {
			t.Errorf("then: %+v", v)
		}
	})
}
