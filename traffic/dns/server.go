// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/host/resolvconf"
	"satld/internal/util/loop"
)

const (
	// MaxTTL limits how long clients may cache the address of a container, which
	// another one may get later.
	MaxTTL = 5 * time.Second
	// negativeTTL, in seconds, is how long clients may remember that a name has no
	// address. It is short, because a task of the service may start to serve any moment.
	negativeTTL = 1
	// relistenEvery is the wait before the server tries again to listen on an address.
	relistenEvery = time.Second
	// idleTCP is the timeout of idle TCP connections.
	idleTCP = 10 * time.Second
)

// Config of a Server.
type Config struct {
	// TTL is that of our A and PTR records, in whole seconds; 0: MaxTTL, which is also
	// the maximum.
	TTL time.Duration
	// ResolvConf lists the host's resolvers; "": /etc/resolv.conf.
	ResolvConf string
	// Upstreams are used instead of the resolvers in ResolvConf if set.
	Upstreams  []netip.AddrPort
	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: metrics are not registered
}

// ListenAddr is an address to listen on.
type ListenAddr struct {
	Addr netip.AddrPort
	// Subnet limits which clients are answered, so that neighbours of the host cannot
	// use it as a resolver. The zero Prefix allows all.
	Subnet netip.Prefix
	// Internal keeps queries from being forwarded: their names could carry data out of
	// the network.
	Internal bool
}

// Server is a DNS server over UDP and TCP.
type Server struct {
	names     Names
	ttl       uint32 // seconds
	log       *slog.Logger
	upstream  *upstreams
	followUps followUps
	inFlight  chan struct{} // see origin; shared by the addresses of Set
	queries   *prometheus.CounterVec
	failed    chan struct{} // capacity 1: a listener must be opened again

	mu      sync.Mutex
	wanted  []ListenAddr
	open    map[ListenAddr]*listener
	served  map[*listener]netip.AddrPort // by Serve
	stopped bool
}

// maxInFlight is how many queries may wait for resolvers at a time. Further ones get
// SERVFAIL at once. Names of containers are not affected.
const maxInFlight = 512

// New returns a Server. It answers nothing before Serve or Set.
func New(names Names, cfg Config) *Server {
	ttl := min(cmp.Or(cfg.TTL, MaxTTL), MaxTTL)
	s := &Server{
		names: names, ttl: uint32(ttl / time.Second), log: cfg.Logger,
		inFlight: make(chan struct{}, maxInFlight), failed: make(chan struct{}, 1),
		open: make(map[ListenAddr]*listener), served: make(map[*listener]netip.AddrPort),
		followUps: followUps{until: make(map[followUp]time.Time)},
		queries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "satl_dns_queries_total", Help: "DNS queries, by how they were answered: local, forwarded, refused or failed.",
		}, []string{"how"}),
	}
	s.log = cmp.Or(s.log, slog.Default())
	if cfg.Registerer != nil {
		cfg.Registerer.MustRegister(s.queries)
	}
	s.upstream = &upstreams{path: cmp.Or(cfg.ResolvConf, resolvconf.Path), fixed: cfg.Upstreams, own: s.listensOn}
	return s
}

// Set makes the Server listen on exactly these addresses. It returns an error if that
// fails for some of them; Run retries those every second.
func (s *Server) Set(addrs []ListenAddr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = slices.Clone(addrs)
	return s.reconcile()
}

// reconcile opens and closes listeners; the caller holds the lock.
func (s *Server) reconcile() error {
	for at, l := range s.open {
		if s.stopped || loop.Closed(l.done) || !slices.Contains(s.wanted, at) {
			l.close()
			delete(s.open, at)
		}
	}
	if s.stopped {
		return nil
	}
	var errs []error
	for _, at := range s.wanted {
		if s.open[at] != nil {
			continue
		}
		l, err := s.listen(at)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		s.open[at] = l
	}
	if len(errs) > 0 {
		s.retry()
	}
	return errors.Join(errs...)
}

// retry makes Run open missing listeners in a second.
func (s *Server) retry() { loop.Nudge(s.failed) }

// Run keeps the listeners open until ctx is done, and then closes them.
func (s *Server) Run(ctx context.Context) error {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			s.mu.Lock()
			defer s.mu.Unlock()
			s.stopped = true
			return s.reconcile()
		case <-s.failed:
			due = time.After(relistenEvery)
		case <-due:
			s.mu.Lock()
			err := s.reconcile()
			s.mu.Unlock()
			if err != nil {
				s.log.Warn("DNS server cannot listen; retrying", "err", err)
			}
		}
	}
}

// listensOn reports whether the address is one of the server's own.
func (s *Server) listensOn(a netip.AddrPort) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, addr := range s.served {
		if addr == a {
			return true
		}
	}
	return slices.ContainsFunc(s.wanted, func(l ListenAddr) bool { return l.Addr == a })
}

func (s *Server) listen(at ListenAddr) (*listener, error) {
	// freeBind, because the bridge may be down or not exist yet.
	lc := net.ListenConfig{Control: freeBind}
	ctx, addr := context.Background(), at.Addr.String()
	pc, err := lc.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return nil, fmt.Errorf("dns: listen on %s/udp: %w", addr, err)
	}
	tcp, err := lc.Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("dns: listen on %s/tcp: %w", addr, err), pc.Close())
	}
	return s.start(pc, tcp, func(w dns.ResponseWriter, r *dns.Msg) { s.serve(w, r, at) }), nil
}
