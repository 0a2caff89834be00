// SPDX-License-Identifier: BSD-2-Clause

// Package forward serves published ports where the packet filter cannot redirect them. It
// listens on the host and forwards each connection to the endpoints of the port's pool, in turn:
//
//   - TCP connections to ports whose endpoints expect a PROXY protocol header, which tells them
//     the client's address (redirect.Port.ProxyProtocol).
//   - Connections over IPv6 to containers that have only an IPv4 address, over TCP and UDP.
//   - Those of the host to ::1, which no packet filter redirects.
//   - With pf(4), TCP connections of the host to 127.0.0.1 and to its own addresses.
//
// Ports and endpoints are those of the last Apply. An endpoint that leaves a pool
// gets no new connections and keeps the ones it has until its process ends (Cut). A
// port without endpoints is not listened on, so that connections are refused.
//
// Without a header, containers see the bridge's address as that of the client. Unlike redirected
// connections, forwarded ones end when the daemon stops.
package forward

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"syscall"
	"time"

	"satld/internal/loop"
	"satld/traffic/redirect"
)

// DefaultLimit is the highest number of concurrent connections allowed by default. Each
// needs two sockets and two buffers of 16 KiB.
const DefaultLimit = 4096

// defaultLimit returns DefaultLimit, or less if connections would use more than half of the
// files that the daemon may open.
func defaultLimit() int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return DefaultLimit
	}
	return int(min(files.Cur/4, DefaultLimit))
}

// retryEvery is how often Run looks for ports and addresses that have become
// available.
const retryEvery = 5 * time.Second

// Config of a Forwarder.
type Config struct {
	// Addrs returns the addresses of the host to serve besides the loopback ones; optional.
	// It is called at the first Apply and then every 5 s.
	Addrs func(ctx context.Context) ([]netip.Addr, error)
	// IPv4Redirected is set if the packet filter redirects all connections over IPv4, also those of the
	// host, except to ports with ProxyProtocol.
	IPv4Redirected bool
	NoIPv6         bool         // the host has no IPv6
	Limit          int          // concurrent connections; 0: see DefaultLimit
	Logger         *slog.Logger // nil: slog.Default
}

// Forwarder forwards connections to published ports.
type Forwarder struct {
	cfg Config
	log *slog.Logger
	wg  sync.WaitGroup // listeners and connections

	mu         sync.Mutex // guards what follows
	pools      map[redirect.Key]*pool
	subnets    []redirect.Subnet // of the last Apply
	applies    uint64            // how many there were
	addrs      []netip.Addr      // by Config.Addrs; nil before its first success
	listeners  map[place]*listener
	failures   map[place]error // why there is no listener
	conns      map[*conn]bool
	warnedFull time.Time // when a warning about too many connections was last logged
	closed     bool
}

// New returns a Forwarder. It does not listen before the first Apply.
func New(cfg Config) *Forwarder {
	cfg.Limit = cmp.Or(cfg.Limit, defaultLimit())
	f := &Forwarder{
		cfg: cfg, log: cfg.Logger, pools: map[redirect.Key]*pool{}, listeners: map[place]*listener{},
		failures: map[place]error{}, conns: map[*conn]bool{},
	}
	f.log = cmp.Or(f.log, slog.Default())
	return f
}

// Apply makes the Forwarder serve exactly the pools of rules. A port that another
// program uses is no error: it is logged, listed by Warnings and retried by Run.
func (f *Forwarder) Apply(ctx context.Context, rules redirect.Rules) error {
	f.mu.Lock()
	first := f.addrs == nil
	f.mu.Unlock()
	if first {
		f.updateAddrs(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	rules = rules.Normalise()
	sameSubnets := slices.Equal(f.subnets, rules.Subnets)
	f.subnets = rules.Subnets
	f.applies++
	changed := make(map[uint16]bool) // published ports
	for _, p := range rules.Pools {
		k := p.Key()
		if k.IPv6() && f.cfg.NoIPv6 || p.Proto != "tcp" && (p.Proto != "udp" || !k.IPv6()) {
			continue
		}
		own := f.pools[k]
		if own == nil {
			own = &pool{key: k}
			f.pools[k] = own
		}
		if own.wanted = f.applies; sameSubnets && own.holds(p) {
			continue
		}
		own.private = p.Proxied() && rules.Internal(p)
		own.set(p, p.Proxied() && !own.private)
		changed[k.Published] = true
	}
	for k, p := range f.pools {
		if p.wanted != f.applies {
			p.set(redirect.Pool{}, false)
			delete(f.pools, k)
			changed[k.Published] = true
		}
	}
	for at := range f.failures {
		changed[at.Port()] = true
	}
	f.listen(func(port uint16) bool { return first || changed[port] })
	return nil
}

func (f *Forwarder) updateAddrs(ctx context.Context) {
	addrs := []netip.Addr{}
	if f.cfg.Addrs != nil {
		found, err := f.cfg.Addrs(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			f.log.Warn("cannot list addresses of the host; it reaches published ports on known addresses only", "err", err)
			return
		}
		addrs = append(addrs, found...)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.addrs = addrs
}

// Warnings returns the published ports that are not served to the host, and why.
func (f *Forwarder) Warnings() (out []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for at, err := range f.failures {
		out = append(out, warning(at, err))
	}
	slices.Sort(out)
	return out
}

// Cut resets the connections that flows select with All, those to endpoints whose
// process has ended. All others are established TCP and stay.
func (f *Forwarder) Cut(_ context.Context, flows []redirect.Flow) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	for c := range f.conns {
		ended := func(flow redirect.Flow) bool {
			return flow.All && c.key == flow.Key && c.endpoint == flow.Endpoint
		}
		if slices.ContainsFunc(flows, ended) {
			c.reset()
		}
	}
	return nil
}

// Run retries ports that could not be listened on and follows changes of the host's
// addresses, until ctx is done. Then it closes all listeners and connections and
// returns nil.
func (f *Forwarder) Run(ctx context.Context) error {
	for loop.Sleep(ctx, retryEvery) {
		f.retry(ctx)
	}
	f.mu.Lock()
	f.closed = true
	for _, l := range f.listeners {
		l.Close()
	}
	for _, p := range f.pools {
		p.set(redirect.Pool{}, false)
	}
	for c := range f.conns {
		c.reset()
	}
	f.mu.Unlock()
	f.wg.Wait()
	return nil
}

func (f *Forwarder) retry(ctx context.Context) {
	f.updateAddrs(ctx)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.listen(func(uint16) bool { return true })
}
