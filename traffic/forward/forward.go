// SPDX-License-Identifier: BSD-2-Clause

// Package forward serves published ports where the packet filter cannot redirect them. It
// listens on the host and forwards each connection to the endpoints of the port's pool, in turn:
//
//   - TCP connections to ports whose endpoints expect a PROXY protocol header, which tells them
//     the client's address (redirect.Port.ProxyProtocol).
//   - Connections over IPv6 to containers that have only an IPv4 address, over TCP and UDP.
//   - Those of the host to ::1, which no packet filter redirects.
//   - With pf(4), TCP connections of the host to 127.0.0.1 and to its own addresses, and UDP to ports that are published on a loopback address.
//
// Ports and endpoints are those of the last Apply. An endpoint that leaves a pool
// gets no new connections and keeps the ones it has until its process ends (Cut). A
// port without endpoints is not listened on, so that connections are refused.
//
// A long range has thousands of sockets. Apply leaves them to Run, which changes a few at a time, so that only the
// service that has the range waits for them (backlog.go).
//
// Without a header, containers see the bridge's address as that of the client.
//
// The daemon's Forwarder binds the sockets, and passes them with their pools to a Guest in the shim,
// which accepts and forwards the connections. So these outlive the daemon, and the next daemon fetches the
// sockets back. After an upgrade it passes them on to the new shim, and the old one keeps its connections.
// While no shim responds, the Forwarder accepts connections on the same sockets itself.
package forward

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// DefaultLimit is the highest number of concurrent connections allowed by default. Each
// needs two sockets and two buffers of 16 KiB.
const DefaultLimit = 4096

// defaultLimit returns DefaultLimit, or less if connections would use more than half of the
// files that the process may open.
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

// checkEvery is how often Run checks that the shim responds. Meanwhile new connections wait in the
// queues of the sockets.
const checkEvery = time.Second

// Config of a Forwarder.
type Config struct {
	// Addrs returns the addresses of the host to serve besides the loopback ones; optional.
	// It is called at the first Apply and then every 5 s.
	Addrs func(ctx context.Context) ([]netip.Addr, error)
	// Yields reports whether another jail or redirect keeps a port on one of Addrs; optional.
	Yields func(proto string, at netip.AddrPort) bool
	// IPv4Redirected is set if the packet filter redirects all connections over IPv4, also those of the
	// host, except to ports with ProxyProtocol.
	IPv4Redirected bool
	NoIPv6         bool         // the host has no IPv6
	Limit          int          // concurrent connections, except in a shim; 0: see DefaultLimit
	Logger         *slog.Logger // nil: slog.Default
}

// Forwarder forwards connections to published ports.
type Forwarder struct {
	cfg   Config
	log   *slog.Logger
	shims Shims // may be nil
	local *server

	mu           sync.Mutex     // guards what follows
	rules        redirect.Rules // the pools and subnets of the last Apply; the lists never change
	applied      bool           // there was one
	ports        map[number]*port
	unfinished   map[number]bool // the next Apply looks at them again: a bind has failed, or a pool is still public
	backlog      backlog
	taken        []redirect.Key // at the last call of Taken
	addrs        []netip.Addr   // by Config.Addrs; nil before its first success
	shim         *net.UnixConn  // to the guest that accepts connections; nil while local does
	shimFailing  bool           // the last attach did not reach all shims
	earlierShims bool           // it found those of earlier programs, which may still have connections
	kept         *os.File       // see Keep; may be nil
	closed       bool
}

// New returns a Forwarder. It does not listen before the first Apply.
func New(cfg Config) *Forwarder {
	f := &Forwarder{
		cfg: cfg, log: cmp.Or(cfg.Logger, slog.Default()), ports: map[number]*port{}, unfinished: map[number]bool{},
		backlog: backlog{added: make(chan struct{}, 1)},
	}
	limit := cmp.Or(cfg.Limit, defaultLimit())
	f.local = newServer(limit, f.log, func() { f.warnFull(limit) })
	return f
}

func (f *Forwarder) warnFull(limit int) {
	f.log.Warn("too many forwarded connections to published ports; refusing more", "limit", limit)
}

// Apply makes the Forwarder serve exactly the pools of rules. A port that another
// program uses is no error: it is logged, listed by Warnings and retried by Run.
// If more than 64 ports of one container change, Run changes their sockets soon after: see AwaitPorts.
func (f *Forwarder) Apply(ctx context.Context, rules redirect.Rules) error {
	f.mu.Lock()
	first, noAddrs := !f.applied, f.addrs == nil
	f.mu.Unlock()
	if first {
		f.attach(ctx)
	}
	if first || noAddrs {
		f.updateAddrs(ctx)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = true
	changed, urgent := f.setPools(rules)
	if first || noAddrs {
		changed = f.numbers()
	}
	f.listen(urgent)
	f.listenSoon(changed)
	return nil
}

// numbers returns those of all ports; the caller holds the lock.
func (f *Forwarder) numbers() []number { return slices.Collect(maps.Keys(f.ports)) }

// hasSockets reports whether any port has a socket; the caller holds the lock.
func (f *Forwarder) hasSockets() bool {
	for _, p := range f.ports {
		if len(p.sockets) > 0 {
			return true
		}
	}
	return false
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
	for _, p := range f.ports {
		for a, err := range p.failures {
			if at := p.place(a); !p.elsewhere(at, err) {
				out = append(out, warning(at, err))
			}
		}
	}
	slices.Sort(out)
	return out
}

// Cut resets the connections that flows select with All, in this process and in all shims. All
// others are established TCP and stay.
func (f *Forwarder) Cut(ctx context.Context, flows []redirect.Flow) error {
	var targets []target
	for _, flow := range flows {
		if flow.All && flow.Endpoint.IsValid() {
			targets = append(targets, target{flow.Key, flow.Endpoint})
		}
	}
	if len(targets) == 0 {
		return nil
	}
	if f.local.cut(targets); f.shims == nil {
		return nil
	}
	if err := f.cutInShims(ctx, targets); err != nil {
		return fmt.Errorf("reset forwarded connections in the shim: %w", err)
	}
	return nil
}

// Run retries ports that could not be listened on, follows changes of the host's addresses and
// watches the shim, until ctx is done. Then it closes all listeners and connections that are
// not the shim's, and returns nil.
func (f *Forwarder) Run(ctx context.Context) error {
	working := loop.Go(func() { f.runBacklog(ctx) })
	for retried := time.Now(); loop.Sleep(ctx, checkEvery); {
		f.check(ctx)
		if time.Since(retried) >= retryEvery {
			f.retry(ctx)
			retried = time.Now()
		}
	}
	<-working
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for _, p := range f.ports {
		for _, s := range p.sockets {
			s.close()
		}
		clear(p.sockets)
	}
	f.backlog.advanced.Notify()
	replace(&f.kept, nil)
	if f.shim != nil {
		f.shim.Close()
		f.shim = nil
	}
	f.local.clear()
	return nil
}

// check replaces a shim that has failed.
func (f *Forwarder) check(ctx context.Context) {
	f.mu.Lock()
	if f.hasSockets() {
		f.tell()
	}
	f.mu.Unlock()
	f.attach(ctx)
}

func (f *Forwarder) retry(ctx context.Context) {
	f.updateAddrs(ctx)
	f.mu.Lock()
	all := f.numbers()
	if !f.hasSockets() && f.kept != nil {
		f.tell() // check does not
	}
	f.mu.Unlock()
	for batch := range slices.Chunk(all, batchSize) {
		if ctx.Err() != nil {
			return
		}
		f.mu.Lock()
		f.listen(slices.DeleteFunc(batch, f.queued))
		f.mu.Unlock()
	}
}
