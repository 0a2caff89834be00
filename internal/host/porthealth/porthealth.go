// SPDX-License-Identifier: BSD-2-Clause

// Package porthealth tells load balancers whether this node can serve a published port. It needs no manager.
package porthealth

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"satld/internal/util/fault"
)

const (
	// dialTimeout is below the timeouts of load balancers' checks, and the first retransmission.
	dialTimeout = 500 * time.Millisecond
	// maxDialled bounds the connections of one trial.
	maxDialled = 32
	// patience is how long a silent endpoint keeps a port from being served, while others accept connections.
	patience = 20 * time.Second
)

// Port is a published port.
type Port struct {
	Number uint16
	Proto  string
	Addr   netip.Addr // to which the port is restricted; invalid for any
}

// ParsePort parses 8080, 8080/tcp, 53/udp or 9/sctp. An address may precede the number: 192.0.2.1:80 or [2001:db8::1]:53/udp.
func ParsePort(text string) (Port, error) {
	number, proto, named := strings.Cut(text, "/")
	if !named {
		proto = "tcp"
	}
	var addr netip.Addr
	if at, err := netip.ParseAddrPort(number); err == nil {
		addr, number = at.Addr().Unmap(), strconv.Itoa(int(at.Port()))
	}
	n, err := strconv.ParseUint(number, 10, 16)
	if err != nil || n == 0 || addr.Zone() != "" || !slices.Contains([]string{"tcp", "udp", "sctp"}, proto) {
		return Port{}, fault.Invalid("invalid port %q: must be a number from 1 to 65535, optionally with /tcp, /udp or /sctp, and after an address as in 192.0.2.1:80", text)
	}
	return Port{uint16(n), proto, addr}, nil
}

func (p Port) String() string {
	if p.Addr.IsValid() {
		return netip.AddrPortFrom(p.Addr, p.Number).String() + "/" + p.Proto
	}
	return strconv.Itoa(int(p.Number)) + "/" + p.Proto
}

// Verdict says whether a port is served. Rule is the reason, without addresses or names, because untrusted clients can read it.
type Verdict struct {
	Port    string
	Healthy bool
	Rule    string
}

// Values of Verdict.Rule.
const (
	ruleServed      = "a task serves the port"
	ruleNoFilter    = "the packet filter is not up to date"
	ruleNoEndpoint  = "no task serves the port"
	ruleUnreachable = "this node does not reach the port's tasks yet"
)

// Checker judges ports.
type Checker struct {
	// OutOfService returns why this node should get no clients, or "".
	OutOfService func() string
	// Endpoints returns what the packet filter holds for a port. current is false if that is unknown or has no effect.
	Endpoints func(Port) (endpoints []netip.AddrPort, current bool)

	dial   func(ctx context.Context, network, addr string) (net.Conn, error) // replaced by tests
	asked  atomic.Bool
	trials singleflight.Group
	mu     sync.Mutex
	tried  map[Port]time.Time // when the first trial began
	proven map[Port]bool
}

// Asked reports whether Check has been called.
func (c *Checker) Asked() bool { return c.asked.Load() }

// Check returns the verdict on a port.
func (c *Checker) Check(p Port) Verdict {
	c.asked.Store(true)
	v := Verdict{Port: p.String(), Rule: c.OutOfService()}
	switch endpoints, current := c.Endpoints(p); {
	case v.Rule != "":
	case !current:
		v.Rule = ruleNoFilter
	case len(endpoints) == 0:
		v.Rule = ruleNoEndpoint
	case p.Proto == "tcp" && !c.prove(p, endpoints):
		v.Rule = ruleUnreachable
	default:
		v.Healthy, v.Rule = true, ruleServed
	}
	return v
}

// prove reports whether connections to the endpoints of a port have ever worked under this daemon. After a boot,
// the packet filter can be ready before the tunnels and keys at both ends. Later, probes and polls keep the pool true.
func (c *Checker) prove(p Port, endpoints []netip.AddrPort) bool {
	c.mu.Lock()
	if c.tried == nil {
		c.tried, c.proven = map[Port]time.Time{}, map[Port]bool{}
	}
	if c.tried[p].IsZero() {
		c.tried[p] = time.Now()
	}
	first, proven := c.tried[p], c.proven[p]
	c.mu.Unlock()
	if proven {
		return true
	}
	<-c.trials.DoChan(p.String(), func() (any, error) {
		if accepted, silent := c.try(endpoints); accepted && (!silent || time.Since(first) >= patience) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.proven[p] = true
		}
		return nil, nil
	})
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.proven[p]
}

// try connects to endpoints, and reports whether any has accepted, and whether any has not even refused.
func (c *Checker) try(endpoints []netip.AddrPort) (accepted, silent bool) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	dial := c.dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	var anyAccepted, anySilent atomic.Bool
	var dialling sync.WaitGroup
	for _, e := range endpoints[:min(len(endpoints), maxDialled)] {
		dialling.Go(func() {
			if conn, err := dial(ctx, "tcp", e.String()); err == nil {
				anyAccepted.Store(true)
				_ = conn.Close() // nothing was sent
			} else if !errors.Is(err, syscall.ECONNREFUSED) {
				anySilent.Store(true)
			}
		})
	}
	dialling.Wait()
	return anyAccepted.Load(), anySilent.Load()
}

// Answer writes the verdict as the response to a request, with status 200 or 503.
func (v Verdict) Answer(w http.ResponseWriter) { Answer(w, v.Healthy, v) }

// Answer responds to a load balancer's check of a port or an application, with a verdict as JSON.
func Answer[V any](w http.ResponseWriter, healthy bool, verdict V) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	if !healthy {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(w).Encode(verdict) // fails only if the client is gone
}

// Mount adds the routes of ports to mux. HAProxy's `option httpchk` sends OPTIONS by default.
func (c *Checker) Mount(mux *http.ServeMux) {
	answer := func(w http.ResponseWriter, r *http.Request) {
		p, err := ParsePort(strings.TrimSuffix(r.PathValue("port")+"/"+r.PathValue("proto"), "/"))
		if err != nil {
			http.Error(w, fault.Text(err), http.StatusBadRequest)
			return
		}
		c.Check(p).Answer(w)
	}
	for _, method := range []string{http.MethodGet, http.MethodOptions} {
		mux.HandleFunc(method+" /satl/v1/ports/{port}/health", answer)
		mux.HandleFunc(method+" /satl/v1/ports/{port}/{proto}/health", answer)
	}
}
