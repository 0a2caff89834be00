// SPDX-License-Identifier: BSD-2-Clause

// Package proxy is the HTTP server of the gateway. It finds the service of each request by its route, and passes the
// request to one of the tasks that its Table names. It judges no task.
//
//   - server.go accepts connections, and client.go limits how slow their clients may be.
//   - proxy.go answers for unknown hosts, redirects and ACME challenges, and certificates.go for handshakes.
//   - forwarded.go tells tasks who the client is.
//   - service.go chooses a task or waits for one, and retry.go repeats requests.
//
// Rules: docs/reference/routes.md.
package proxy

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"satld/gateway/proxy/internal/upstream"
	"satld/internal/model/route"
)

// Config configures a Proxy.
type Config struct {
	Trusted   []netip.Prefix // the load balancers that may name the client
	HTTPSPort uint16         // of this gateway, for redirects
	// Dial connects to a task. It is nil except in a simulation.
	Dial upstream.Dialer
	Log  *slog.Logger
}

// Proxy is an http.Handler that serves the routes of a Table.
type Proxy struct {
	cfg          Config
	hosts        atomic.Pointer[map[string][]binding] // the longest path first
	certificates certificates
	retired      atomic.Bool // each response ends its connection
	panics       rate.Sometimes

	mu       sync.Mutex
	table    Table
	services map[string]*service // by ID
}

// binding is a route with its service.
type binding struct {
	route.Route
	service *service
}

// New returns a proxy without routes.
func New(cfg Config) *Proxy {
	if cfg.Dial == nil {
		cfg.Dial = dial
	}
	p := &Proxy{cfg: cfg, services: make(map[string]*service), panics: rate.Sometimes{Interval: time.Hour}}
	p.hosts.Store(new(map[string][]binding))
	return p
}

func dial(ctx context.Context, to netip.AddrPort) (net.Conn, error) {
	c, err := new(net.Dialer).DialTCP(ctx, "tcp", netip.AddrPort{}, to)
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Table returns what the changes so far add up to.
func (p *Proxy) Table() Table {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.table.With(Table{})
}

// Apply changes the table. Each request that begins afterwards follows the new one, also on a kept connection.
func (p *Proxy) Apply(change Table) {
	p.mu.Lock()
	defer p.mu.Unlock()
	routesChanged := false
	for id, next := range change.Services {
		before := p.table.Services[id]
		routesChanged = routesChanged || before == nil || next == nil || !slices.Equal(before.Routes, next.Routes)
		if p.services[id] == nil {
			p.services[id] = newService(p)
		}
		p.services[id].update(cmp.Or(next, &Service{Site: route.Site{Stopped: true}}))
		if next == nil {
			delete(p.services, id)
		}
	}
	p.table = p.table.With(change)
	p.certificates.apply(change.Certificates)
	if routesChanged {
		p.indexHosts()
	}
}

func (p *Proxy) indexHosts() {
	hosts := make(map[string][]binding)
	for _, id := range slices.Sorted(maps.Keys(p.services)) { // so that all nodes agree if two services have one route
		for _, r := range p.table.Services[id].Routes {
			hosts[r.Host] = append(hosts[r.Host], binding{r, p.services[id]})
		}
	}
	for _, bindings := range hosts {
		slices.SortStableFunc(bindings, func(a, b binding) int { return cmp.Compare(len(b.Path), len(a.Path)) })
	}
	p.hosts.Store(&hosts)
}

// find returns the route of a request, or nil. Tasks get the path as it was sent, and only some resolve "..". So a
// path has no route if that decides it: /admin/../api must not reach /admin of the service that has /api.
func (p *Proxy) find(host string, requested *url.URL) *binding {
	bindings := (*p.hosts.Load())[host]
	if len(bindings) == 0 || requested.Opaque != "" { // a task may read another host and path from x:http://host/path
		return nil
	}
	if bindings[0].Path == "" {
		return &bindings[0]
	}
	found := covering(bindings, path.Clean(requested.Path))
	if strings.Contains(requested.Path, "/..") && found != covering(bindings, requested.Path) {
		return nil
	}
	return found
}

func covering(bindings []binding, requested string) *binding {
	for i := range bindings {
		if bindings[i].Covers(requested) {
			return &bindings[i]
		}
	}
	return nil
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer p.logPanic()
	w, done := limitClient(w, r)
	defer done()
	if p.retired.Load() && r.Header.Get("Upgrade") == "" {
		w.Header().Set("Connection", "close")
	}
	host, port := splitHost(r.Host)
	if answer := p.certificates.answerChallenge(host, r.URL.Path); answer != "" {
		writePage(w, r, http.StatusOK, answer)
		return
	}
	found := p.find(host, r.URL)
	switch {
	case found == nil:
		writePage(w, r, http.StatusNotFound, "No site has this address.\n")
	case !found.Plain && !p.clientOf(r).secure:
		w.Header().Set("Location", p.httpsURL(host, port, r.URL))
		writePage(w, r, http.StatusPermanentRedirect, "This site uses HTTPS.\n")
	default:
		w.Header()["Content-Type"] = nil // net/http would guess one if the task sends none
		found.service.reverse.ServeHTTP(w, r)
	}
}

// logPanic logs a bug. The server's own log is off, because any client can fill it.
func (p *Proxy) logPanic() {
	cause := recover()
	if cause == nil {
		return
	}
	if err, ok := cause.(error); !ok || !errors.Is(err, http.ErrAbortHandler) {
		p.panics.Do(func() { p.cfg.Log.Error("request panicked", "cause", cause, "stack", string(debug.Stack())) })
	}
	panic(http.ErrAbortHandler)
}

// splitHost returns the name in a Host header as routes have it, and its port or "".
func splitHost(header string) (host, port string) {
	u := url.URL{Host: header}
	return strings.ToLower(strings.TrimSuffix(u.Hostname(), ".")), u.Port()
}

// httpsURL returns where a request over HTTP is redirected to. A client that has named no port may come through a
// router that maps the standard ones to those of the gateway.
func (p *Proxy) httpsURL(host, port string, requested *url.URL) string {
	authority := strings.TrimSuffix(net.JoinHostPort(host, ""), ":")
	if port != "" && port != "80" && p.cfg.HTTPSPort != 0 {
		authority += ":" + strconv.Itoa(int(p.cfg.HTTPSPort))
	}
	return (&url.URL{Scheme: "https", Host: authority, Path: requested.Path, RawPath: requested.RawPath, RawQuery: requested.RawQuery}).String()
}

// writePage answers with a plain text of the gateway's own.
func writePage(w http.ResponseWriter, r *http.Request, status int, text string) {
	h := w.Header()
	h.Set("Content-Type", "text/plain; charset=utf-8")
	h.Set("Content-Length", strconv.Itoa(len(text)))
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	closeIfUnread(h, r)
	w.WriteHeader(status)
	_, _ = io.WriteString(w, text) //nolint:gosec // it is plain text, and the client may be gone
}
