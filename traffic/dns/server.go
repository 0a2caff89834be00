// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"cmp"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/host/resolvconf"
)

const (
	// MaxTTL limits how long clients may cache the address of a container, which
	// another one may get later.
	MaxTTL = 5 * time.Second
	// negativeTTL, in seconds, is how long clients may remember that a name has no
	// address. It is short, because a task of the service may start to serve any moment.
	negativeTTL = 1
	// idleTCP is the timeout of idle TCP connections.
	idleTCP = 10 * time.Second
)

// Config of a Server.
type Config struct {
	// ResolvConf lists the host's resolvers; "": /etc/resolv.conf.
	ResolvConf string
	// Upstreams are used instead of the resolvers in ResolvConf if set.
	Upstreams  []netip.AddrPort
	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: metrics are not registered
}

// Server is a DNS server over UDP and TCP.
type Server struct {
	names     Names
	log       *slog.Logger
	upstream  *upstreams
	followUps followUps
	queries   *prometheus.CounterVec

	mu     sync.Mutex
	served map[*listener]netip.AddrPort // with Sockets.Addr
}

// maxInFlight is how many queries may wait for resolvers at a time. Further ones get
// SERVFAIL at once. Names of containers are not affected.
const maxInFlight = 512

// New returns a Server. It answers nothing before Serve.
func New(names Names, cfg Config) *Server {
	s := &Server{
		names: names, log: cmp.Or(cfg.Logger, slog.Default()), served: make(map[*listener]netip.AddrPort),
		followUps: followUps{until: make(map[followUp]time.Time)},
		queries: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "satl_dns_queries_total", Help: "DNS queries, by how they were answered: local, forwarded, refused or failed.",
		}, []string{"how"}),
	}
	if cfg.Registerer != nil {
		cfg.Registerer.MustRegister(s.queries)
	}
	s.upstream = &upstreams{path: cmp.Or(cfg.ResolvConf, resolvconf.Path), fixed: cfg.Upstreams, own: s.listensOn}
	return s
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
	return false
}
