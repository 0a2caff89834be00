// SPDX-License-Identifier: BSD-2-Clause

// Package gateway runs the process that serves the routes of services, which package proxy implements.
//
// Main is that process. It has neither root nor a file, and knows only what the daemon tells it over a unix socket in
// the state directory. It keeps serving that while there is no daemon.
//
// Keeper is the daemon's side. It opens the ports, keeps one gateway running on them while a route exists, and sends
// it the routes of the cluster, the choices of the traffic table and the certificates. After an upgrade it starts a
// new gateway on the same sockets. The old one then retires: it gets all changes until its last connection has ended.
package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"satld/gateway/proxy"
	"satld/internal/model/nodefault"
	"satld/internal/model/route"
	"satld/internal/util/loop"
)

const (
	// heartbeat is how often a gateway must answer although nothing changes.
	heartbeat = 2 * time.Second
	// hangLimit is how long a gateway may not answer until it is killed, so that its clients connect to the next one.
	hangLimit = 10 * time.Second
	// The pause after a failed start grows between these.
	firstBackoff, maxBackoff = 100 * time.Millisecond, 10 * time.Second
)

// Table is this node's table of backends. *traffic.Table implements it.
type Table interface {
	// AwaitComplete waits until the table has the backends of all nodes, or has had the time to.
	AwaitComplete(ctx context.Context) bool
	// Changed returns a channel that is closed at the next change of a backend.
	Changed() <-chan struct{}
	RoutePool(serviceID string) route.Pool
	// Publisher returns the name of a service or container that publishes a TCP port, or "", and whether it is stopping.
	Publisher(addr netip.AddrPort) (name string, stopping bool)
	HasService(name string) bool
}

// Config configures a Keeper.
type Config struct {
	StateDir string
	Argv     []string // the command line of Main
	Program  string   // identifies the file that this daemon runs

	HTTP, HTTPS netip.AddrPort // invalid if off
	Trusted     []netip.Prefix

	Table Table
	// Fetch returns the certificates of some hosts from the cluster's store.
	Fetch func(ctx context.Context, hosts []string) (map[string]route.Certificate, error)
	// Redescribe gets a value when the result of AddLabels has changed.
	Redescribe chan<- struct{}
	Log        *slog.Logger
}

// Keeper keeps the gateway of this node running and up to date.
type Keeper struct {
	cfg       Config
	nudge     chan struct{}
	fetcher   *fetcher
	killAfter time.Duration // hangLimit, except in tests

	// Only Run uses these.
	http, https *port
	links       []*link
	inherited   proxy.Table // from the last daemon, for as long as the cluster has said nothing
	backoff     time.Duration
	startAt     time.Time
	startErr    error

	mu        sync.Mutex
	directory *route.Directory // nil until the cluster has said anything
	shutDown  bool
	asked     uint64 // the number of calls of Flush
	outcome   outcome
	passed    loop.Signal
}

// outcome is the result of a pass.
type outcome struct {
	asked      uint64      // the calls of Flush that it answers
	running    bool        // there is a gateway, even if it is retired
	table      proxy.Table // what the routes and the tasks were
	serves     bool        // a gateway has that table, and all ports that it needs
	servesHTTP bool        // likewise, but it may lack the port for HTTPS
	faults     map[nodefault.Label]string
}

// New returns a keeper that is ready to run.
func New(cfg Config) *Keeper {
	k := &Keeper{cfg: cfg, nudge: make(chan struct{}, 1), killAfter: hangLimit}
	k.http, k.https = newPort(cfg.HTTP, false, nodefault.GatewayHTTP), newPort(cfg.HTTPS, true, nodefault.GatewayHTTPS)
	k.fetcher = newFetcher(cfg.Fetch, k.nudge, cfg.Log)
	return k
}

func (k *Keeper) ports() []*port { return []*port{k.http, k.https} }

func (k *Keeper) off() bool { return !k.cfg.HTTP.IsValid() && !k.cfg.HTTPS.IsValid() }

// SetDirectory takes the routes of the cluster. It does not block.
func (k *Keeper) SetDirectory(d route.Directory) {
	k.mu.Lock()
	k.directory = &d
	k.mu.Unlock()
	if !k.off() {
		k.fetcher.want(d)
	}
	loop.Nudge(k.nudge)
}

// Run keeps the gateway until ctx is done, and then leaves it running.
func (k *Keeper) Run(ctx context.Context) error {
	defer k.detach()
	fetching := loop.Go(func() { k.fetcher.run(ctx) })
	defer func() { <-fetching }()
	if err := attachAll(ctx, dirIn(k.cfg.StateDir), k.adopt); err != nil {
		k.cfg.Log.Warn("cannot take over the gateway", "err", err)
	}
	k.report(outcome{running: len(k.links) > 0})
	if !k.cfg.Table.AwaitComplete(ctx) { // the gateway would lose the tasks that are not known yet
		return nil
	}
	for ctx.Err() == nil {
		changed := k.cfg.Table.Changed()
		o := k.pass(ctx)
		k.report(o)
		var due <-chan time.Time
		switch {
		case !o.running && len(o.table.Services) == 0:
			changed = nil
		case o.serves:
			due = time.After(heartbeat)
		default:
			due = time.After(portRetry)
		}
		select {
		case <-ctx.Done():
		case <-k.nudge:
		case <-changed:
		case <-due:
		}
	}
	return nil
}

// adopt takes over a gateway of an earlier daemon.
func (k *Keeper) adopt(l *link, sockets []int) {
	defer closeSockets(sockets)
	k.add(l)
	if l.Stage != accepting || len(l.Setup.Listeners) == 0 { // the daemon may have died before it gave the first order
		return
	}
	k.inherited = l.Table
	for _, p := range k.ports() {
		if err := p.adopt(l.Setup.Listeners, sockets); err != nil {
			k.cfg.Log.Warn("cannot take over the sockets of the gateway", "err", err)
		}
	}
}

func (k *Keeper) add(l *link) {
	k.links = append(k.links, l)
	go func() {
		<-l.gone
		loop.Nudge(k.nudge)
	}()
}

func (k *Keeper) detach() {
	for _, l := range k.links {
		l.conn.Close()
	}
	for _, p := range k.ports() {
		p.close()
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.outcome.running = false // nothing is left to wait for
	k.passed.Notify()
}

// pass brings the ports and the gateways up to date.
func (k *Keeper) pass(ctx context.Context) outcome {
	k.mu.Lock()
	o := outcome{asked: k.asked, faults: map[nodefault.Label]string{}}
	sites := k.sites()
	k.outcome.running = k.outcome.running || len(sites) > 0 // Flush and ShutDown must wait for one that this pass starts
	k.mu.Unlock()
	o.table = k.tableOf(sites)
	k.forgetEnded()
	wanted, sockets := k.claimPorts(o.table)

	k.update(ctx, o.table) // first, because a start takes a while
	current := k.current(wanted)
	if current == nil && len(sockets) > 0 {
		current = k.start(ctx, wanted, sockets, o.table)
	}
	switch {
	case len(o.table.Services) == 0:
		k.dismiss(ctx, nil, stopping)
	case current != nil, len(sockets) == 0: // an outdated gateway is better than none
		k.dismiss(ctx, current, retired)
	}

	o.running, o.servesHTTP = len(k.links) > 0, current != nil && k.http.err == nil
	o.serves = o.servesHTTP && k.https.err == nil
	for _, p := range k.ports() {
		if err := p.problem(); err != nil {
			o.faults[p.fault] = err.Error()
		} else if k.startErr != nil && current == nil && p.sockets != nil {
			o.faults[p.fault] = k.startErr.Error()
		}
	}
	return o
}

// sites returns those that the gateway should serve. The caller holds the lock.
func (k *Keeper) sites() map[string]route.Site {
	if k.shutDown || k.off() {
		return nil
	}
	if k.directory != nil {
		return k.directory.Sites
	}
	sites := make(map[string]route.Site)
	for id, s := range k.inherited.Services {
		sites[id] = s.Site
	}
	return sites
}

func (k *Keeper) tableOf(sites map[string]route.Site) proxy.Table {
	table := proxy.Table{Services: make(map[string]*proxy.Service, len(sites)), Certificates: make(map[string]*route.Certificate)}
	for id, site := range sites {
		table.Services[id] = &proxy.Service{Site: site, Pool: k.cfg.Table.RoutePool(id)}
		for _, r := range site.Routes {
			if c := cmp.Or(k.fetcher.get(r.Host), k.inherited.Certificates[r.Host]); c != nil && !r.Plain {
				table.Certificates[r.Host] = c
			}
		}
	}
	return table
}

// claimPorts opens the ports that a table needs and closes the others. It returns the setup of a gateway on them, and its sockets.
func (k *Keeper) claimPorts(table proxy.Table) (s setup, sockets []int) {
	needsTLS := false
	for _, service := range table.Services {
		needsTLS = needsTLS || slices.ContainsFunc(service.Routes, func(r route.Route) bool { return !r.Plain })
	}
	s = setup{Program: k.cfg.Program, Trusted: k.cfg.Trusted}
	for _, p := range k.ports() {
		if len(table.Services) == 0 || p.tls && !needsTLS {
			p.release()
			continue
		}
		p.claim(k.cfg.Table, time.Now())
		for i, socket := range p.sockets {
			s.Listeners, sockets = append(s.Listeners, listener{p.addrs[i], p.tls}), append(sockets, socket)
		}
	}
	return s, sockets
}

func (k *Keeper) forgetEnded() {
	k.links = slices.DeleteFunc(k.links, func(l *link) bool {
		if !loop.Closed(l.gone) {
			return false
		}
		if l.Stage == accepting {
			k.cfg.Log.Error("gateway has ended; starting another", "log", filepath.Join(dirIn(k.cfg.StateDir), logName))
		}
		if err := l.discard(); err != nil {
			k.cfg.Log.Warn("cannot remove the socket of an ended gateway", "err", err)
		}
		return true
	})
}

// current returns the gateway that should accept new connections, or nil.
func (k *Keeper) current(wanted setup) *link {
	for _, l := range k.links {
		if l.Stage == accepting && l.Setup.equal(wanted) && !loop.Closed(l.gone) && len(wanted.Listeners) > 0 {
			return l
		}
	}
	return nil
}

// update gives each gateway a table. One that does not answer is first retired, because it may only be slow.
func (k *Keeper) update(ctx context.Context, table proxy.Table) {
	for _, l := range k.links {
		if l.behind() {
			k.killIfHung(ctx, l)
			continue
		}
		l.tell(order{Change: table.Since(l.Table)}, nil, answerLimit)
		l.Table = table
		if err := l.await(ctx, answerLimit); errors.Is(err, context.DeadlineExceeded) && l.Stage == accepting {
			k.cfg.Log.Error("gateway does not answer; starting another")
			l.tell(order{Stage: retired}, nil, answerLimit)
		}
	}
}

func (k *Keeper) killIfHung(ctx context.Context, l *link) {
	// The short wait is for a machine that was suspended, with both processes.
	if time.Since(l.askedAt) < k.killAfter || !errors.Is(l.await(ctx, portRetry), context.DeadlineExceeded) || l.PID <= 0 {
		return
	}
	k.cfg.Log.Error("gateway hangs; killing it", "pid", l.PID)
	if err := syscall.Kill(l.PID, syscall.SIGKILL); err != nil {
		k.cfg.Log.Warn("cannot kill the gateway", "err", err)
	}
}

// dismiss brings all gateways but one to a later stage.
func (k *Keeper) dismiss(ctx context.Context, except *link, to stage) {
	for _, l := range k.links {
		if l == except || l.Stage >= to {
			continue
		}
		l.tell(order{Stage: to}, nil, answerLimit)
		if err := l.await(ctx, answerLimit); errors.Is(err, context.DeadlineExceeded) {
			k.cfg.Log.Warn("gateway has not confirmed its end")
		}
	}
}

// start starts a gateway unless the last attempt has just failed. It returns nil without one.
func (k *Keeper) start(ctx context.Context, s setup, sockets []int, table proxy.Table) *link {
	if time.Now().Before(k.startAt) {
		return nil
	}
	l, err := k.launch(ctx, s, sockets, table)
	if err != nil {
		k.backoff = loop.Double(k.backoff, firstBackoff, maxBackoff)
		k.startAt = time.Now().Add(k.backoff)
		k.startErr = fmt.Errorf("its process does not start: %w", err)
		k.cfg.Log.Error("cannot start gateway; retrying", "err", err, "log", filepath.Join(dirIn(k.cfg.StateDir), logName))
		return nil
	}
	k.backoff, k.startErr = 0, nil
	k.cfg.Log.Info("gateway started", "sockets", len(sockets))
	return l
}

func (k *Keeper) launch(ctx context.Context, s setup, sockets []int, table proxy.Table) (*link, error) {
	dir := dirIn(k.cfg.StateDir)
	name, err := launch(dir, k.cfg.Argv)
	var l *link
	if err == nil {
		l, _, err = attach(ctx, dir, name, startLimit) // a new one has no sockets
	}
	if err != nil && name != "" {
		err = errors.Join(err, os.Remove(filepath.Join(dir, name)))
	}
	if err != nil {
		return nil, err
	}
	k.add(l)
	l.tell(order{Setup: &s, Change: table}, sockets, startLimit)
	l.Setup, l.Table = s, table
	return l, l.await(ctx, startLimit)
}
