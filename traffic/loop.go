// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

const (
	auditEvery    = 5 * time.Second
	reassertEvery = time.Minute
	sampleEvery   = 10 * time.Minute // a cut also shows which virtual addresses are in use
	// A failed attempt is retried after firstBackoff, and then after twice as long
	// each time, up to maxBackoff. A further change is applied at once all the same.
	firstBackoff = 250 * time.Millisecond
	maxBackoff   = 5 * time.Second
)

// Run keeps the packet filter up to date until ctx is done, and then leaves it as
// it is. It first waits for the backends that are already running: those of this
// node (Settled) and those of others (Config.SettleRemote).
func (t *Table) Run(ctx context.Context) error {
	defer t.progress.stop()
	if !loop.Wait(ctx, t.settled, settleWait) && ctx.Err() != nil {
		return nil
	}
	t.Settled()
	t.resume(ctx)
	go t.awaitRemote(ctx)
	begun := time.Now()
	select {
	case <-ctx.Done():
		return nil
	case <-t.remoteKnown:
	case <-t.withdrawal:
		loop.Wait(ctx, t.remoteKnown, max(min(savedRoutesWait, t.cfg.SettleRemote)-time.Since(begun), 0))
	case <-time.After(t.cfg.SettleRemote):
	}
	newReconciler(t).run(ctx)
	return nil
}

// resume lets the Forwarder serve the backends that are known. Services do not fail open yet:
// they may have healthy tasks on other nodes.
func (t *Table) resume(ctx context.Context) {
	if t.cfg.Forwarder == nil {
		return
	}
	backends := t.Backends()
	for i := range backends {
		backends[i].FailOpen = false
	}
	if err := t.cfg.Forwarder.Resume(ctx, Plan(backends, nil)); err != nil {
		t.log.Warn("published ports are not served until other nodes have reported", "err", err)
	}
}

// awaitRemote closes t.namesComplete once other nodes have reported their backends
// or have had the time to.
func (t *Table) awaitRemote(ctx context.Context) {
	if d := t.cfg.SettleRemote; d != 0 && (loop.Wait(ctx, t.remoteKnown, max(d, 0)) || ctx.Err() == nil) {
		close(t.namesComplete)
	}
}

// reconciler brings the packet filter to what a Table's backends require. Only the
// goroutine of Table.Run uses it.
type reconciler struct {
	table      *Table
	planner    *planner
	cuts       cutter
	losses     losses
	relayed    []netip.Addr    // what Addresses was last told to relay
	written    *redirect.Rules // what the filter was last given; nil before the first time
	attempted  uint64          // the generation that the last attempt was for
	backoff    time.Duration   // 0 unless the last write failed, which leaves the filter unknown
	retryAt    time.Time
	auditAt    time.Time
	reassertAt time.Time
	suspect    bool              // a Watcher has reported that the rules may be gone
	flushed    bool              // the same for the relays, until Addresses is told again
	open       map[string]string // see catalogue.open
	sampleAt   time.Time         // when to look which virtual addresses are in use
}

func newReconciler(t *Table) *reconciler {
	return &reconciler{table: t, planner: newPlanner(t.cfg.WatchDraining), cuts: cutter{table: t}, losses: losses{}}
}

func (r *reconciler) run(ctx context.Context) {
	defer func() {
		if r.cuts.running != nil {
			<-r.cuts.done() //nolint:errcheck // only its end matters
		}
	}()
	lost := make(chan struct{}, 1)
	watching := loop.Go(func() { r.watch(ctx, lost) })
	defer func() { <-watching }()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.table.nudge:
		case <-lost:
			r.auditAt, r.suspect, r.flushed = time.Time{}, true, true
		case <-timer.C:
		case err := <-r.cuts.done():
			r.cuts.finish(ctx, err)
		}
		r.reconcile(ctx, time.Now())
		timer.Reset(time.Until(r.losses.next(r.next())))
	}
}

// watch nudges lost whenever the Redirector reports that the rules may be gone.
func (r *reconciler) watch(ctx context.Context, lost chan<- struct{}) {
	if err := r.table.cfg.Redirector.Watch(ctx, func() { loop.Nudge(lost) }); err != nil {
		r.table.log.Warn("cannot watch packet filter; only the periodic audit repairs it", "err", err)
	}
}

// next returns when to reconcile again if nothing changes before.
func (r *reconciler) next() time.Time {
	if r.backoff > 0 {
		return r.retryAt
	}
	first := loop.Earlier(r.auditAt, r.reassertAt)
	if r.cuts.backoff > 0 && r.cuts.running == nil {
		first = loop.Earlier(first, r.cuts.retryAt)
	}
	return first
}

// reconcile writes the rules if they changed, if the last attempt failed, if an
// audit finds a difference, or if it is time to write them again anyway.
func (r *reconciler) reconcile(ctx context.Context, now time.Time) {
	t := r.table
	current, in := t.takeChanges()
	gen := current.gen
	for _, b := range in.ended {
		r.cuts.pending = append(r.cuts.pending, endedFlows(b)...)
	}
	r.cuts.pending = append(r.cuts.pending, handedOverFlows(in.changes)...)
	if flows, addrs := r.losses.update(in.changes, now); len(addrs) > 0 {
		t.log.Warn("resetting connections to tasks on a lost machine", "addrs", len(addrs))
		if r.cuts.pending = append(r.cuts.pending, flows...); t.cfg.Lost != nil {
			t.cfg.Lost(addrs)
		}
	}
	if in.now = now; t.cfg.Subnets != nil {
		in.subnets = t.cfg.Subnets()
	}
	in.claims = t.currentClaims(!now.Before(r.auditAt) || !slices.Equal(in.subnets, r.planner.subnets))
	rules := r.planner.update(in)
	if t.cfg.Tunnels != nil {
		rules.Tunnels = t.cfg.Tunnels()
	}
	r.logFailOpen(current.open)
	t.metrics.show(rules, current.serving)
	t.metrics.ejected.Set(float64(current.ejected))

	if r.backoff > 0 && now.Before(r.retryAt) && gen == r.attempted {
		return // nothing changed, and the retry is not due
	}
	r.attempted = gen
	// A change goes first, and does not put off the next complete write.
	all := r.backoff > 0 || r.written == nil
	changed := !all && !r.written.Equal(rules)
	all = all || !changed && !now.Before(r.reassertAt)
	auditDue := !now.Before(r.auditAt)
	if auditDue {
		r.auditAt = now.Add(auditEvery)
		r.cuts.repeat()
	}
	if all || changed {
		r.cuts.yield(rules)
		if !r.write(ctx, rules, all, now) {
			return
		}
	}
	r.backoff = 0
	t.progress.confirm(gen)
	t.progress.succeeded(writing)
	// After the write, so that a client that reconnects at once meets the new rules.
	r.cuts.start(ctx, rules, now)
	if auditDue && !all {
		r.audit(ctx, gen, now)
	}
}

// write applies the rules and reports whether that worked. For all, see apply.
func (r *reconciler) write(ctx context.Context, rules redirect.Rules, all bool, now time.Time) bool {
	t := r.table
	start := time.Now()
	err := r.apply(ctx, rules, all)
	t.metrics.applied(time.Since(start), err)
	if err != nil {
		r.backoff = loop.Double(r.backoff, firstBackoff, maxBackoff)
		r.retryAt = time.Now().Add(r.backoff)
		if ctx.Err() == nil { // else the next daemon does it
			t.log.Error("cannot write packet filter; retrying", "err", err, "retry", r.backoff)
			t.progress.failed(writing, err)
		}
		return false
	}
	r.cuts.pending = append(r.cuts.pending, staleFlows(r.written, rules)...)
	switch v := rules.Virtual; {
	case len(v.Taken)+len(v.Shared) == 0:
	case r.written == nil || takes(*r.written, rules) || !now.Before(r.sampleAt):
		r.cuts.pending, r.sampleAt = append(r.cuts.pending, redirect.Flow{Virtual: new(redirect.VirtualFlow)}), now.Add(sampleEvery)
	case outdates(*r.written, rules):
		r.cuts.pending = append(r.cuts.pending, redirect.Flow{Virtual: &redirect.VirtualFlow{Partial: true}})
	}
	if r.written = &rules; all {
		r.reassertAt = now.Add(reassertEvery)
	}
	return true
}

// audit has everything written again unless the packet filter still holds what was written last.
//
// A change interrupts it: on a slow host an audit takes many seconds, during which a withdrawn
// container would still get connections.
func (r *reconciler) audit(ctx context.Context, gen uint64, now time.Time) {
	auditing, interrupt := context.WithCancel(ctx)
	watching := loop.Go(func() {
		r.table.awaitChange(auditing, gen)
		interrupt()
	})
	intact, err := r.table.cfg.Redirector.Audit(auditing)
	interrupted, suspect := auditing.Err() != nil, r.suspect
	interrupt()
	<-watching
	switch r.suspect = false; {
	case err == nil && intact, interrupted && !suspect:
		return
	case interrupted:
	case err != nil:
		r.table.log.Warn("cannot audit packet filter; writing it again", "err", err)
		r.table.metrics.drift.Inc()
	default:
		r.table.log.Warn("packet filter was changed by another program; writing it again")
		r.table.metrics.drift.Inc()
	}
	r.reassertAt = now
}

// logFailOpen logs when a service starts and stops failing open.
func (r *reconciler) logFailOpen(open map[string]string) {
	for g, name := range open {
		if _, was := r.open[g]; !was {
			r.table.log.Warn("no healthy task: failing open to all running tasks", "service", name)
		}
	}
	for g, name := range r.open {
		if _, is := open[g]; !is {
			r.table.log.Info("service no longer fails open", "service", name)
		}
	}
	r.open = open
}
