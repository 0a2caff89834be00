// SPDX-License-Identifier: BSD-2-Clause

// Package resolver gives containers their DNS, and keeps it working while no daemon runs.
//
// Each container has sockets at dnssockets.Addr in its own network stack, and each network has sockets at
// its gateway. The daemon's Resolver answers on them from the traffic.Table. A Standby in the
// shim holds the same sockets and a copy of the names, and answers while the daemon is gone or
// hangs. The next daemon gets the sockets from it, so that they are never closed.
// The Standby gets the whole names once, and then their changes.
package resolver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/traffic"
	"satld/traffic/dns"
)

const (
	// The waits before sockets are opened again. Those of a jail cost a process.
	reopenGateway   = 100 * time.Millisecond
	reopenContainer = 5 * time.Second
	// lastAnswers is how long a daemon that stops waits for its forwarded queries.
	lastAnswers = 2 * time.Second
)

// Shims connects to each Standby; *jail.Manager implements it.
type Shims interface {
	DialGuest(ctx context.Context) (*net.UnixConn, error)
	DialEarlierGuests(ctx context.Context) ([]*net.UnixConn, error)
}

// Config of a Resolver.
type Config struct {
	Table    *traffic.Table
	Services *Services
	Networks Networks
	Shims    Shims
	// Self is the command line of dnssockets.JailMain, without arguments.
	Self []string
	// NoHostRules forbids rules in the host's packet filter. Gateways then occupy port 53.
	NoHostRules bool
	Logger      *slog.Logger
	Registerer  prometheus.Registerer // nil: metrics are not registered
}

// Resolver serves DNS for the containers of this node.
type Resolver struct {
	cfg     Config
	log     *slog.Logger
	names   *names
	server  *dns.Server
	changed chan struct{} // capacity 1: the standby is out of date
	failed  chan struct{} // capacity 1: sockets must be opened again

	settingGateways sync.Mutex
	gateways        atomic.Pointer[map[netip.Addr]dns.Client]
	divertsGateways func() bool

	mu        sync.Mutex
	listeners map[key]*listener
	inherited map[key]sockets // from a standby, and not claimed by a listener yet
	serving   bool
}

// listener is a set of sockets that should be open.
type listener struct {
	open   func(context.Context) (sockets, error)
	reopen time.Duration
	client func() dns.Client // nil: there is nothing to serve
	addr   netip.AddrPort    // of a gateway

	sockets sockets // nil while they cannot be opened
	due     time.Time
	stop    func(context.Context) // nil unless it is served

	failures fault.Streak // of the attempts to open it again
}

// New returns a Resolver with the sockets and names that the last daemon has left. It answers
// nothing before Run. ctx bounds only the call itself.
func New(ctx context.Context, cfg Config) *Resolver {
	r := &Resolver{
		cfg: cfg, log: cfg.Logger, names: &names{Table: cfg.Table, services: cfg.Services},
		changed: make(chan struct{}, 1), failed: make(chan struct{}, 1),
		listeners: make(map[key]*listener), inherited: make(map[key]sockets),
		divertsGateways: sync.OnceValue(func() bool { return !cfg.NoHostRules && canDivert() }),
	}
	r.server = dns.New(r.names, dns.Config{Logger: cfg.Logger, Registerer: cfg.Registerer})
	if err := r.inherit(ctx); err != nil {
		r.log.Warn("cannot take over DNS from the shim; retrying", "err", err)
	}
	return r
}

// add opens a listener, or claims its inherited sockets. After an error Run retries.
func (r *Resolver) add(ctx context.Context, k key, l *listener) (err error) {
	r.mu.Lock()
	s, have := r.inherited[k], r.listeners[k] != nil
	delete(r.inherited, k)
	r.mu.Unlock()
	if have {
		s.close()
		return nil
	}
	if s == nil {
		s, err = l.open(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.listeners[k] = l
	if err == nil {
		err = r.use(l, s)
	}
	if err != nil {
		l.due = time.Now().Add(l.reopen)
		loop.Nudge(r.failed)
	}
	return err
}

// use gives a listener its sockets, and serves them if Run has begun; the caller holds the lock.
func (r *Resolver) use(l *listener, s sockets) (err error) {
	if r.serving && l.client != nil {
		if l.stop, err = s.serve(r.server, l.addr, l.client); err != nil {
			l.sockets = nil
			s.close()
			return err
		}
	}
	l.sockets = s
	l.failures.Note(nil)
	loop.Nudge(r.changed)
	return nil
}

// remove closes the listeners that match.
func (r *Resolver) remove(match func(key) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, l := range r.listeners {
		if !match(k) {
			continue
		}
		delete(r.listeners, k)
		loop.Nudge(r.changed)
		if l.stop != nil {
			now, cancel := context.WithCancel(context.Background())
			cancel()
			l.stop(now)
		}
		l.sockets.close()
	}
}

// Run answers queries and keeps the standby up to date until ctx is done. Then it leaves the
// sockets to the standby.
func (r *Resolver) Run(ctx context.Context) error {
	if err := r.begin(); err != nil {
		r.log.Warn("cannot serve DNS everywhere; retrying", "err", err)
		loop.Nudge(r.failed)
	}
	var helpers sync.WaitGroup
	helpers.Go(func() { r.reopen(ctx) })
	r.replicate(ctx, func() { helpers.Go(func() { r.releaseEarlier(ctx) }) })
	helpers.Wait()

	limit, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastAnswers)
	defer cancel()
	r.mu.Lock()
	r.serving = false
	for _, l := range r.listeners {
		if stop := l.stop; stop != nil {
			l.stop = nil
			helpers.Go(func() { stop(limit) })
		}
	}
	r.mu.Unlock()
	helpers.Wait()
	r.remove(func(key) bool { return true })
	return nil
}

// begin serves the sockets that are open.
func (r *Resolver) begin() (err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.serving = true
	for _, l := range r.listeners {
		if l.sockets != nil {
			err = errors.Join(err, r.use(l, l.sockets))
		}
	}
	for _, s := range r.inherited { // of containers that have ended
		s.close()
	}
	clear(r.inherited)
	return err
}

// offer passes on sockets from a standby.
func (r *Resolver) offer(k key, s sockets) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch l := r.listeners[k]; {
	case l != nil && l.sockets == nil:
		return r.use(l, s)
	case l == nil && !r.serving && r.inherited[k] == nil:
		r.inherited[k] = s
	default:
		s.close()
	}
	return nil
}

// reopen retries the listeners without sockets until ctx is done.
func (r *Resolver) reopen(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.failed:
		case <-retry:
		}
		r.mu.Lock()
		missing := maps.Clone(r.listeners)
		maps.DeleteFunc(missing, func(_ key, l *listener) bool { return l.sockets != nil })
		r.mu.Unlock()
		if retry = nil; len(missing) > 0 {
			retry = time.After(reopenGateway)
		}
		for k, l := range missing {
			if time.Now().Before(l.due) {
				continue
			}
			if err := r.retry(ctx, k, l); err != nil {
				r.log.Debug("cannot open DNS sockets", "of", k, "err", err)
				l.failures.Note(err)
				l.reopen = loop.Double(l.reopen, reopenGateway, reopenContainer)
				l.due = time.Now().Add(l.reopen)
			}
		}
	}
}

func (r *Resolver) retry(ctx context.Context, k key, l *listener) error {
	s, err := l.open(ctx)
	if err != nil {
		return err
	}
	if err := r.offer(k, s); err != nil {
		return fmt.Errorf("serve them: %w", err)
	}
	r.log.Info("serving DNS again", "of", k)
	return nil
}
