// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// Config of a Table.
type Config struct {
	// Redirector writes the packet filter. If it is nil (--redirect off), there is
	// none to write, and every change takes effect at once.
	Redirector Redirector
	// Forwarder is nil if the packet filter serves all ports.
	Forwarder Forwarder
	// Drops returns the value of hostdrops.Label; optional.
	Drops func() string
	// Subnets returns the container networks; optional. Call Nudge when they change.
	Subnets func() []redirect.Subnet
	// Tunnels says who may send to the overlay networks; optional. Call Nudge when that changes.
	Tunnels func() redirect.Tunnels
	// Network describes a network that a container of this node is in; optional.
	Network func(id string) Network
	// Known returns the services of the cluster with that name or alias, in lower case, so that
	// their names are known while they have no tasks; optional. The backends have names and
	// networks only.
	Known func(name string) []Backend
	// Addresses has the virtual addresses; optional. Call ClaimsChanged when its claims change.
	Addresses Addresses
	// WatchDraining is set if the packet filter needs redirect.Virtual.Watched.
	WatchDraining bool
	// Peers waits until the other nodes have acted on the current state of this node's backends; optional.
	Peers func(ctx context.Context) error
	// Gateway waits until the gateway of this node has acted on all changes so far; optional.
	Gateway func(ctx context.Context) error
	// Lost resets the connections that this node's containers have with addresses on a lost machine, which
	// the packet filter does not track; optional. It must not block.
	Lost       func(addrs []netip.Addr)
	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: metrics are not registered

	// SettleRemote is how long Run waits, after Settled, for the first call of SetRemote, so
	// that the pools do not lose their endpoints on other nodes either. The wait
	// ends after 2 s if a backend of this node is withdrawn. 0 means no wait.
	SettleRemote time.Duration
}

// settleWait is how long Run waits for a call of Settled before it first writes the packet filter. Until then the
// rules of the previous daemon remain: without its containers, which are still being found, the pools would be empty.
const settleWait = time.Second

// savedRoutesWait is the part of Config.SettleRemote that no withdrawal cuts short. Without a manager,
// the cluster supplies its saved routes after a second.
const savedRoutesWait = 2 * time.Second

// Table holds the backends of this node and of others. It implements Traffic and
// dns.Names.
type Table struct {
	cfg      Config
	log      *slog.Logger
	metrics  metrics
	progress *progress
	vips     map[string]netip.Addr // of a Snapshot, instead of Config.Addresses
	nudge    chan struct{}         // capacity 1: Run has something to look at
	settled  chan struct{}         // closed by Settled

	remoteKnown   chan struct{} // closed by the first SetRemote
	namesComplete chan struct{} // closed when an unknown name is certain not to be that of a service
	withdrawal    chan struct{} // capacity 1: a backend of this node was withdrawn

	mu           sync.Mutex // guards what follows
	local        map[string]*record
	remote       map[string]*record   // of other nodes; local has precedence
	localChanged loop.Signal          // when a local backend changes
	anyChanged   loop.Signal          // likewise for all backends
	gen          uint64               // generation: the number of changes so far
	moves        uint64               // see Moves
	ended        []Backend            // removed since Run last looked
	changes      map[string]change    // since Run last looked, by container ID
	unpicked     map[string]bool      // the groups that await repick
	virtual      []netip.Addr         // the taken addresses that the packet filter may hold; sorted, and replaced at a change
	claims       func() *claimView    // see forgetClaims
	relays       map[netip.Addr]Relay // replaced at a change
	catalogue    catalogue
	availability serviceIndex
	journal      journal
}

// New returns an empty Table. It accepts changes at once; Run brings them to the
// packet filter.
func New(cfg Config) *Table {
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.Redirector == nil {
		cfg.Redirector = NoRedirector{}
	}
	t := &Table{
		cfg: cfg, log: cfg.Logger, metrics: newMetrics(cfg.Registerer),
		nudge: make(chan struct{}, 1), settled: make(chan struct{}),
		remoteKnown: make(chan struct{}), namesComplete: make(chan struct{}), withdrawal: make(chan struct{}, 1),
		local: make(map[string]*record), remote: make(map[string]*record), changes: make(map[string]change), catalogue: newCatalogue(),
		unpicked:     make(map[string]bool),
		availability: serviceIndex{byName: make(map[string]Availability), stale: make(map[string]bool)},
	}
	t.forgetClaims()
	t.progress = &progress{log: t.log, healthy: t.metrics.healthy}
	if cfg.SettleRemote == 0 {
		close(t.namesComplete)
	}
	return t
}

// Settled tells the Table that it has all backends that an earlier daemon left, so
// that the packet filter may be written. Further calls do nothing.
func (t *Table) Settled() {
	t.mu.Lock()
	defer t.mu.Unlock()
	loop.CloseOnce(t.settled)
}

// Nudge makes Run look at Config.Subnets again.
func (t *Table) Nudge() { loop.Nudge(t.nudge) }

// Put adds or replaces a backend. If that makes it serve, Put waits until the packet filter is written or
// ctx is done. It does not wait before Settled was called.
func (t *Table) Put(ctx context.Context, b Backend) error {
	if err := b.Check(); err != nil {
		return err
	}
	b.Endpoints, b.Ports = slices.Clone(b.Endpoints), slices.Clone(b.Ports)
	t.mu.Lock()
	old := t.local[b.ContainerID]
	s := b.Standing()
	returns := old != nil && old.choice.Traffic != condition.Serves && s.Traffic == condition.Serves
	if old != nil && !returns {
		s.Stop = cmp.Or(s.Stop, old.choice.Stop)
	}
	if old != nil && mayLoseClients(s) {
		b.Listens = old.Listens
	}
	if moved := t.remote[b.ContainerID]; old == nil && moved != nil {
		t.ended = append(t.ended, moved.Backend)
	}
	if old == nil || !slices.EqualFunc(old.Endpoints, b.Endpoints, func(x, y Endpoint) bool { return x.Addr == y.Addr && x.Addr6 == y.Addr6 }) {
		t.moved()
	}
	t.put(t.local, b, s)
	t.repick()
	served, serves := old != nil && old.choice.Serves(), t.local[b.ContainerID].choice.Serves()
	gen, wait := t.changed(), serves && t.filtered(b) && loop.Closed(t.settled)
	reclaimed := old == nil && t.taken(b)
	if served && !serves {
		loop.Nudge(t.withdrawal)
	}
	t.mu.Unlock()
	if served != serves {
		t.logServing(b, serves)
	}
	if !wait && reclaimed {
		t.awaitRelease(ctx, b, gen)
	}
	if !wait {
		return nil
	}
	if err := t.await(ctx, gen, b.Ports); err != nil {
		return fmt.Errorf("send traffic to %s: %w", b.Name, err)
	}
	return nil
}

// Withdraw removes a backend, if there is one, from all pools and names. It waits until the packet filter
// is written or ctx is done. The change stands and is retried either way.
func (t *Table) Withdraw(ctx context.Context, containerID string) error {
	t.mu.Lock()
	r := t.local[containerID]
	if r == nil {
		t.mu.Unlock()
		return nil
	}
	b, served, s := r.Backend, r.choice.Serves(), r.choice.Withheld()
	if s.Traffic == condition.Starting {
		s.Traffic = condition.Excluded
	}
	t.put(t.local, b, s)
	t.repick()
	gen := t.changed()
	loop.Nudge(t.withdrawal)
	t.mu.Unlock()
	if served {
		t.logServing(b, false)
	}
	if !t.filtered(b) {
		return nil
	}
	if err := t.await(ctx, gen, b.Ports); err != nil {
		return fmt.Errorf("withdraw %s from traffic: %w", b.Name, err)
	}
	return nil
}

// Remove deletes a backend whose process has ended. When it returns, no pool has the container's address,
// which may then be given to another one. Connections are cut later.
func (t *Table) Remove(ctx context.Context, containerID string) error {
	t.mu.Lock()
	r := t.local[containerID]
	if r == nil {
		t.mu.Unlock()
		return nil
	}
	t.replace(t.local, containerID, nil)
	t.repick()
	t.moved()
	t.ended = append(t.ended, r.Backend)
	gen := t.changed()
	loop.Nudge(t.withdrawal)
	t.mu.Unlock()
	if len(r.Ports) == 0 && (!r.choice.Serves() || !t.filtered(r.Backend)) {
		return nil
	}
	if err := t.await(ctx, gen, r.Ports); err != nil {
		return fmt.Errorf("remove %s from traffic: %w", r.Name, err)
	}
	return nil
}

// Flush waits until the packet filter and the gateway hold all changes so far, or ctx is done. It does not wait for the Forwarder: see FlushPorts.
func (t *Table) Flush(ctx context.Context) error {
	if err := t.progress.wait(ctx, t.Generation()); err != nil || t.cfg.Gateway == nil {
		return err
	}
	return t.cfg.Gateway(ctx)
}

func (t *Table) logServing(b Backend, serving bool) {
	t.log.Info("traffic changed", "task_id", b.TaskID, "container", b.Name, "service", b.ServiceName, "serving", serving)
}

// changed counts a change of a local backend and wakes Run; the caller holds the
// lock.
func (t *Table) changed() (gen uint64) {
	t.gen++
	t.localChanged.Notify()
	t.Nudge()
	return t.gen
}

// moved counts a change of a local backend's addresses; the caller holds the lock.
func (t *Table) moved() {
	t.moves++
	t.forgetClaims()
}

// shown returns the backend of a container that counts, or nil; the caller holds the lock.
func (t *Table) shown(id string) *record { return cmp.Or(t.local[id], t.remote[id]) }

// replace puts a record into t.local or t.remote, or deletes it if r is nil. The caller holds the lock,
// and then calls repick.
func (t *Table) replace(records map[string]*record, id string, r *record) {
	old := t.shown(id)
	if records[id] = r; r == nil {
		delete(records, id)
	}
	now := t.shown(id)
	if now == old {
		return
	}
	edit := func(r *record, sign int) {
		if r != nil {
			t.catalogue.edit(r, sign)
			t.unpicked[r.group()] = true
			t.availability.stale[strings.ToLower(r.ServiceName)] = true
		}
	}
	edit(old, -1)
	edit(now, 1)
	if earlier, pending := t.changes[id]; pending {
		old = earlier.old
	}
	t.changes[id] = change{old, now}
	t.journal.add(t.gen+1, id)
	t.anyChanged.Notify()
}

// status is what Run logs and measures of a generation.
type status struct {
	gen     uint64
	serving int               // backends
	ejected int               // see catalogue
	open    map[string]string // see catalogue.open
}

// takeChanges returns the current generation, and what became of the backends since the last call.
func (t *Table) takeChanges() (status, inputs) {
	t.mu.Lock()
	defer t.mu.Unlock()
	in := inputs{changes: t.changes, ended: t.ended}
	t.changes, t.ended = make(map[string]change), nil
	t.services()
	return status{t.gen, t.catalogue.serving, t.catalogue.ejected, t.catalogue.open()}, in
}

// awaitChange returns when there is a change after generation gen, or ctx is done.
// It passes on the nudges that it receives meanwhile.
func (t *Table) awaitChange(ctx context.Context, gen uint64) {
	nudged, changed := false, false
	for !changed && ctx.Err() == nil {
		select {
		case <-t.nudge:
			nudged = true
			changed = t.Generation() != gen
		case <-ctx.Done():
		}
	}
	if nudged {
		t.Nudge()
	}
}

// records returns the backends of all nodes.
func (t *Table) records() []*record {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := slices.AppendSeq(make([]*record, 0, len(t.local)+len(t.remote)), maps.Values(t.local))
	for id, r := range t.remote {
		if t.local[id] == nil {
			all = append(all, r)
		}
	}
	return all
}

// sortRecords sorts records by container ID.
func sortRecords(records []*record) []*record {
	slices.SortFunc(records, func(a, b *record) int { return strings.Compare(a.ContainerID, b.ContainerID) })
	return records
}

// sorted sorts records by container ID, and returns their backends in some form.
func sorted(records []*record, form func(*record) Backend) []Backend {
	out := slices.Grow([]Backend(nil), len(records))
	for _, r := range sortRecords(records) {
		out = append(out, form(r))
	}
	return out
}

// LocalBackends returns the backends of this node, and a channel that is closed when one of
// them changes.
func (t *Table) LocalBackends() ([]Backend, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(slices.Collect(maps.Values(t.local)), (*record).reported), t.localChanged.Next()
}

// Backends returns the backends of all nodes, sorted by container ID.
func (t *Table) Backends() []Backend { return sorted(t.records(), (*record).decided) }

// Pools returns the pools as they should be now.
func (t *Table) Pools() []redirect.Pool { return planPools(t.records(), nil) }

// Served reports whether a task of the service with that ID serves where this node can reach it. While
// it waits for the backends of other nodes (Config.SettleRemote), it assumes that one does.
func (t *Table) Served(serviceID string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.catalogue.served[serviceID] > 0 || !t.NamesComplete()
}

// Distinct reports whether no task of the service with that ID can take over the address of another.
func (t *Table) Distinct(serviceID string) bool {
	return t.currentClaims(false).services[serviceID].Distinct
}

// Health returns nil while the packet filter is up to date, and otherwise an error
// that says since when it is not and why.
func (t *Table) Health() error { return t.progress.problem() }

// NoRedirector leaves published ports and routes to the operator (--redirect off).
type NoRedirector struct{}

// Apply implements Redirector.
func (NoRedirector) Apply(context.Context, redirect.Rules) error { return nil }

// Audit implements Redirector.
func (NoRedirector) Audit(context.Context) (bool, error) { return true, nil }

// Cut implements Redirector.
func (NoRedirector) Cut(context.Context, []redirect.Flow) error { return nil }

// Clear implements Redirector.
func (NoRedirector) Clear(context.Context) error { return nil }

// Watch implements Redirector.
func (NoRedirector) Watch(context.Context, func()) error { return nil }
