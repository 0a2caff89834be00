// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/loop"
	"satld/traffic/redirect"
)

// Config of a Table.
type Config struct {
	// Redirector writes the packet filter. If it is nil (--redirect off), there is
	// none to write, and every change takes effect at once.
	Redirector Redirector
	// Subnets returns the container networks; optional. Call Nudge when they change.
	Subnets func() []redirect.Subnet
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
	Peers      func(ctx context.Context) error
	Logger     *slog.Logger          // nil: slog.Default
	Registerer prometheus.Registerer // nil: metrics are not registered

	// Settle is how long Run waits for a call of Settled before it first writes the
	// packet filter. Until then the rules of the previous daemon remain: without its
	// containers, which are still being found, the pools would be empty. 0 means
	// DefaultSettle.
	Settle time.Duration
	// SettleRemote is how much longer Run waits for the first call of SetRemote, so
	// that the pools do not lose their endpoints on other nodes either. The wait
	// ends early if a backend of this node is withdrawn. 0 means no wait.
	SettleRemote time.Duration
}

// DefaultSettle is the default of Config.Settle.
const DefaultSettle = time.Second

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
	remote       map[string]*record // of other nodes; local has precedence
	localChanged loop.Signal        // when a local backend changes
	gen          uint64             // generation: the number of changes so far
	ended        []Backend          // removed since Run last looked
	virtual      []netip.Addr       // the taken addresses that the packet filter may hold
	settling     bool
	index        serviceIndex
}

// record is a backend as a Table keeps it.
type record struct {
	Backend
	withdrawn bool // by Withdraw; until a Put with Serving
}

// starting reports whether the backend has not served yet and may still do so.
func (r *record) starting() bool { return r.Process && !r.Serving && !r.Unhealthy && !r.withdrawn }

// New returns an empty Table. It accepts changes at once; Run brings them to the
// packet filter.
func New(cfg Config) *Table {
	cfg.Settle = cmp.Or(cfg.Settle, DefaultSettle)
	cfg.Logger = cmp.Or(cfg.Logger, slog.Default())
	if cfg.Redirector == nil {
		cfg.Redirector = NoRedirector{}
	}
	t := &Table{
		cfg: cfg, log: cfg.Logger, metrics: newMetrics(cfg.Registerer),
		nudge: make(chan struct{}, 1), settled: make(chan struct{}), settling: true,
		remoteKnown: make(chan struct{}), namesComplete: make(chan struct{}), withdrawal: make(chan struct{}, 1),
		local: make(map[string]*record),
	}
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
	if t.settling {
		t.settling = false
		close(t.settled)
	}
}

// Nudge makes Run look at Config.Subnets again.
func (t *Table) Nudge() { loop.Nudge(t.nudge) }

// Put implements Traffic. It does not wait before Settled was called.
func (t *Table) Put(ctx context.Context, b Backend) error {
	if err := b.Check(); err != nil {
		return err
	}
	b.Endpoints, b.Ports = slices.Clone(b.Endpoints), slices.Clone(b.Ports)
	t.mu.Lock()
	old := t.local[b.ContainerID]
	if old != nil && !b.Serving {
		b.Stage = cmp.Or(b.Stage, old.Stage)
	}
	r := &record{Backend: b, withdrawn: old != nil && old.withdrawn && !b.Serving}
	t.local[b.ContainerID] = r
	served, serves := old != nil && old.serves(), r.serves()
	gen, wait := t.changed(), serves && t.filtered(b) && !t.settling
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
	if err := t.progress.wait(ctx, gen); err != nil {
		return fmt.Errorf("send traffic to %s: %w", b.Name, err)
	}
	return nil
}

// Withdraw implements Traffic. It does nothing if there is no such backend.
func (t *Table) Withdraw(ctx context.Context, containerID string) error {
	t.mu.Lock()
	r := t.local[containerID]
	if r == nil {
		t.mu.Unlock()
		return nil
	}
	b, served := r.Backend, r.serves()
	b.Serving, b.Unhealthy, b.Fit = false, false, false
	t.local[containerID] = &record{Backend: b, withdrawn: true}
	gen := t.changed()
	loop.Nudge(t.withdrawal)
	t.mu.Unlock()
	if served {
		t.logServing(b, false)
	}
	if !t.filtered(b) {
		return nil
	}
	if err := t.progress.wait(ctx, gen); err != nil {
		return fmt.Errorf("withdraw %s from traffic: %w", b.Name, err)
	}
	return nil
}

// Remove implements Traffic. When it returns, no pool has the container's address,
// which may then be given to another one. Connections are cut later.
func (t *Table) Remove(ctx context.Context, containerID string) error {
	t.mu.Lock()
	r := t.local[containerID]
	if r == nil {
		t.mu.Unlock()
		return nil
	}
	delete(t.local, containerID)
	t.ended = append(t.ended, r.Backend)
	gen := t.changed()
	loop.Nudge(t.withdrawal)
	t.mu.Unlock()
	if len(r.Ports) == 0 && (!r.serves() || !t.filtered(r.Backend)) {
		return nil
	}
	if err := t.progress.wait(ctx, gen); err != nil {
		return fmt.Errorf("remove %s from traffic: %w", r.Name, err)
	}
	return nil
}

// Flush waits until the packet filter holds all changes so far, or ctx is done.
func (t *Table) Flush(ctx context.Context) error { return t.progress.wait(ctx, t.Generation()) }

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

// takeChanges returns the current generation with its backends, and the
// backends that were removed since the last call.
func (t *Table) takeChanges() (gen uint64, backends, ended []Backend) {
	t.mu.Lock()
	defer t.mu.Unlock()
	ended, t.ended = t.ended, nil
	t.services()
	return t.gen, sorted(t.all()), ended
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

// SetRemote replaces the backends of other nodes. They are in pools and names like
// local ones. A container that is also local, because it moved here, is ignored.
// SetRemote does not wait for the packet filter.
func (t *Table) SetRemote(backends []Backend) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !loop.Closed(t.remoteKnown) {
		close(t.remoteKnown)
	}
	next := make(map[string]*record, len(backends))
	same := true
	for _, b := range backends {
		if b.Check() != nil || t.local[b.ContainerID] != nil {
			continue
		}
		b.Remote = true
		old := t.remote[b.ContainerID]
		if old != nil && equal(old.Backend, b) {
			next[b.ContainerID] = old
			continue
		}
		same = false
		next[b.ContainerID] = &record{Backend: b, withdrawn: old != nil && (old.withdrawn || old.Serving) && !b.Serving}
	}
	for id, r := range t.remote {
		if next[id] == nil {
			same = false
			t.ended = append(t.ended, r.Backend)
		}
	}
	if same {
		return
	}
	t.remote = next
	t.gen++
	t.Nudge()
}

// UpdateRemote is SetRemote for a difference: it removes the backends of other nodes with the
// container IDs in gone, and then adds or replaces those in changed.
func (t *Table) UpdateRemote(changed []Backend, gone []string) {
	next := make(map[string]Backend)
	t.mu.Lock()
	for id, r := range t.remote {
		next[id] = r.Backend
	}
	t.mu.Unlock()
	for _, id := range gone {
		delete(next, id)
	}
	for _, b := range changed {
		next[b.ContainerID] = b
	}
	t.SetRemote(slices.Collect(maps.Values(next)))
}

// equal reports whether two backends are the same to the traffic system.
func equal(a, b Backend) bool {
	ae, be, ap, bp := a.Endpoints, b.Endpoints, a.Ports, b.Ports
	a.Endpoints, b.Endpoints, a.Ports, b.Ports = nil, nil, nil, nil
	return reflect.DeepEqual(a, b) && slices.Equal(ap, bp) && slices.EqualFunc(ae, be, func(x, y Endpoint) bool {
		return x.NetworkID == y.NetworkID && x.Addr == y.Addr && x.Addr6 == y.Addr6 && x.Nameless == y.Nameless && x.Priority == y.Priority && slices.Equal(x.Aliases, y.Aliases)
	})
}

// all returns the backends of all nodes, the local ones first; the caller holds the
// lock.
func (t *Table) all() iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for _, r := range t.local {
			if !yield(r) {
				return
			}
		}
		for id, r := range t.remote {
			if t.local[id] == nil && !yield(r) {
				return
			}
		}
	}
}

// sorted returns backends sorted by container ID.
func sorted(records iter.Seq[*record]) []Backend {
	var out []Backend
	for r := range records {
		out = append(out, r.Backend)
	}
	slices.SortFunc(out, func(a, b Backend) int { return strings.Compare(a.ContainerID, b.ContainerID) })
	return out
}

// LocalBackends returns the backends of this node, and a channel that is closed when one of
// them changes.
func (t *Table) LocalBackends() ([]Backend, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(maps.Values(t.local)), t.localChanged.Next()
}

// Backends returns the backends of all nodes, sorted by container ID.
func (t *Table) Backends() []Backend {
	t.mu.Lock()
	defer t.mu.Unlock()
	return sorted(t.all())
}

// Pools returns the pools as they should be now.
func (t *Table) Pools() []redirect.Pool { return Plan(t.Backends(), nil).Pools }

// FailOpen returns the IDs of the services that fail open now, sorted.
func (t *Table) FailOpen() []string {
	return slices.Sorted(maps.Keys(failsOpen(t.Backends())))
}

// Health returns nil while the packet filter is up to date, and otherwise an error
// that says since when it is not and why.
func (t *Table) Health() error { return t.progress.problem() }

// Clear removes everything of ours from the packet filter. It is for the uninstall,
// after Run has returned. A daemon that merely stops leaves the filter alone, so
// that clients notice nothing.
func (t *Table) Clear(ctx context.Context) error { return t.cfg.Redirector.Clear(ctx) }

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
