// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/atomicfile"
	"satld/internal/loop"
	"satld/internal/storewatch"
)

const (
	// period is the longest usual time between two passes.
	period = 5 * time.Second
	// The pause after a failed delivery doubles from firstRetry to lastRetry.
	firstRetry, lastRetry = 5 * time.Second, 5 * time.Minute
	// giveUpAfter is how long a message is retried, and maxRefusals how often if the receiver refuses its content.
	giveUpAfter, maxRefusals = 24 * time.Hour, 3
	// ownFile, in the state directory, has the ledger about a missing leader. It contains no URL.
	ownFile = "notify.json"
)

// Run sends messages and heartbeats until ctx is done. While no receiver is set, it only waits.
func (n *Notifier) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		ended := n.Cluster.Ended()
		member, cancel := context.WithCancel(ctx)
		waiting := loop.Go(func() { loop.Wait(member, ended, -1); cancel() })
		// A node that has joined as a manager is one only when it has caught up.
		manages := loop.Until(member, period, func() bool { return n.Cluster.Manager() && !n.Cluster.Locked() })
		if manages && n.Cluster.Loaded(member) == nil {
			var loops sync.WaitGroup
			loops.Go(func() { n.repeat(member, n.newSender().pass) })
			loops.Go(func() { n.repeat(member, (&beater{Notifier: n}).pass) })
			loops.Wait()
		}
		<-waiting
		n.update(func(s *State) { *s = State{} })
		loop.Sleep(ctx, 100*time.Millisecond) // until the next store is open
	}
	return nil
}

// repeat calls pass after the pause that it returns, and when the settings change. A negative pause has no end.
func (n *Notifier) repeat(ctx context.Context, pass func(context.Context, settings) time.Duration) {
	r, byID := &api.Resource{ID: settingsID}, []api.ResourceCheckFunc{api.ResourceCheckID}
	changed, cancel := storewatch.Changes(n.Cluster.Store().WatchQueue(),
		api.EventCreateResource{Resource: r, Checks: byID}, api.EventUpdateResource{Resource: r, Checks: byID}, api.EventDeleteResource{Resource: r, Checks: byID})
	defer cancel()
	for ctx.Err() == nil {
		s, err := n.settings()
		if err != nil {
			n.Log.Error("cannot read the settings of notifications", "err", err)
		}
		loop.Wait(ctx, changed, pass(ctx, s))
	}
}

// target is one of the two receivers.
type target string

const (
	toWebhook   target = "webhook"
	toHeartbeat target = "heartbeat"
)

// record notes the outcome of a call.
func (n *Notifier) record(ctx context.Context, to target, err error) (d satl.Delivery) {
	if d.At = time.Now(); err != nil {
		d.Error = err.Error()
	}
	if err != nil && ctx.Err() != nil {
		return d // no fault of the receiver
	}
	n.update(func(s *State) {
		n.count(to, err)
		last := &s.Deliveries.Webhook
		if to == toHeartbeat {
			last = &s.Deliveries.Heartbeat
		}
		if err != nil {
			d.FailingSince = cmp.Or(last.FailingSince, d.At)
		}
		if err != nil && d.Error != last.Error {
			n.Log.Warn("cannot call the receiver of notifications", "receiver", to, "err", err)
		}
		*last = d
	})
	return d
}

// beater calls the heartbeat URL while this node leads.
type beater struct {
	*Notifier
	last satl.Heartbeat
	due  time.Time
}

func (b *beater) pass(ctx context.Context, s settings) time.Duration {
	h := s.Heartbeat
	if h == nil || !b.leads() || b.missingLeader(ctx) != nil {
		b.update(func(s *State) { s.Deliveries.Heartbeat = satl.Delivery{} })
		if b.due = (time.Time{}); h == nil {
			return -1
		}
		return min(h.Interval, period)
	}
	if now := time.Now(); *h != b.last || !now.Before(b.due) {
		margin := min(h.Interval/6, callTimeout) // users give their monitor the same interval
		if b.last, b.due = *h, now.Add(h.Interval-margin); b.beat(ctx, *h).Error != "" {
			b.due = now.Add(min(h.Interval, 3*firstRetry))
		}
	}
	return min(max(time.Until(b.due), 0), period)
}

func (n *Notifier) beat(ctx context.Context, h satl.Heartbeat) satl.Delivery {
	return n.record(ctx, toHeartbeat, n.call(ctx, h.Receiver, http.MethodGet, nil, nil))
}

// sender plans and delivers the messages of one manager.
type sender struct {
	*Notifier
	hook satl.Webhook

	leading, watching desk // for the ledger in the store, and for own
	own               ownLedger
}

// ownLedger is the content of ownFile.
type ownLedger struct {
	Cluster string
	ledger
}

// desk is what a sender remembers beside a ledger.
type desk struct {
	planner
	attempts
}

// attempts are those to deliver one message.
type attempts struct {
	id       string
	done     bool // even if the ledger could not be written
	refusals int
	pause    time.Duration
	next     time.Time
}

func (n *Notifier) newSender() *sender {
	s := &sender{Notifier: n}
	data, err := os.ReadFile(filepath.Join(n.StateDir, ownFile))
	if err == nil {
		err = json.Unmarshal(data, &s.own)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		n.Log.Warn("cannot read the open incidents of this manager", "file", ownFile, "err", err)
	}
	if id := n.clusterID(); err != nil || s.own.Cluster != id {
		s.own = ownLedger{Cluster: id}
	}
	return s
}

func (s *sender) pass(ctx context.Context, set settings) time.Duration {
	if set.Webhook == nil {
		if s.leading, s.watching = (desk{}), (desk{}); s.own.Open != nil || s.own.Pending != nil {
			s.keep(ledger{})
		}
		s.update(func(state *State) { *state = State{Deliveries: satl.Deliveries{Heartbeat: state.Deliveries.Heartbeat}} })
		return -1
	}
	if *set.Webhook != s.hook { // the change may be the remedy
		s.hook, s.leading.next, s.watching.next = *set.Webhook, time.Time{}, time.Time{}
	}
	missing := s.missingLeader(ctx)
	s.watchLeader(ctx, missing)
	var took time.Duration
	var stuck string
	if missing != nil || !s.leads() {
		s.leading.planner = planner{}
		if s.own.Pending == nil { // the next leader's calls count
			s.update(func(state *State) { state.Deliveries.Webhook = satl.Delivery{} })
		}
	} else if err := s.lead(ctx, &took); err != nil && ctx.Err() == nil && s.leads() {
		s.Log.Warn("cannot plan notifications", "err", err)
		stuck = err.Error()
	}
	s.update(func(state *State) { state.Stuck = stuck })
	return max(min(s.hook.After/4, period), min(10*took, time.Minute))
}

// lead makes a pass over the status. took is the time that it needed to get it.
func (s *sender) lead(ctx context.Context, took *time.Duration) error {
	begun, db := time.Now(), s.Cluster.Store()
	status, err := s.Status(ctx)
	if *took = time.Since(begun); err != nil || !s.leads() {
		return err
	}
	var l ledger
	var version api.Version
	read := func() error {
		db.View(func(tx store.ReadTx) { l, version, err = get[ledger](tx, ledgerID) })
		return err
	}
	if read() != nil {
		return err
	}
	s.leading.observe(l, viewOf(status), s.hook.After, time.Now())
	if next, changed := s.plan(&s.leading, l); changed {
		if err := cmp.Or(replaceLedger(db, version, next), read()); err != nil {
			return err
		}
	}
	if !s.deliver(ctx, &s.leading.attempts, l.Pending) {
		return nil
	}
	l.Pending = nil
	return replaceLedger(db, version, l)
}

// watchLeader reports a missing leader, and the end of that.
func (s *sender) watchLeader(ctx context.Context, missing error) {
	s.watching.observe(s.own.ledger, leaderView(s.NodeName, missing), s.hook.After, time.Now())
	if next, changed := s.plan(&s.watching, s.own.ledger); changed && (s.own.Open != nil || s.speaksForManagers(ctx)) {
		s.keep(next)
	}
	s.update(func(state *State) { state.Watching, state.Incidents = true, s.own.keys() })
	if s.deliver(ctx, &s.watching.attempts, s.own.Pending) {
		s.own.Pending = nil
		s.keep(s.own.ledger)
	}
}

// speaksForManagers reports whether this manager is the one to report a missing leader: the first by ID of those
// that reach each other, unless one of them has a leader or has reported already.
func (s *sender) speaksForManagers(ctx context.Context) bool {
	others, _ := s.askManagers(ctx) // some are expected to be lost
	return !slices.ContainsFunc(others, func(o State) bool {
		return o.HasLeader || len(o.Incidents) > 0 || o.Watching && o.NodeID < s.Cluster.NodeID()
	})
}

// keep replaces this manager's own ledger. A full disk may be why there is no leader, so it stops no message.
func (s *sender) keep(l ledger) {
	s.own.ledger = l
	data, err := json.Marshal(s.own)
	if err == nil {
		err = atomicfile.WriteDurably(filepath.Join(s.StateDir, ownFile), data, 0o600)
	}
	if err != nil {
		s.Log.Warn("cannot save the open incidents of this manager", "file", ownFile, "err", err)
	}
}

// plan is planner.plan, with a new message made ready for its delivery.
func (s *sender) plan(d *desk, l ledger) (next ledger, changed bool) {
	next, changed = d.plan(l)
	if m := next.Pending; changed && m != nil {
		m.Cluster, m.Sender = s.own.Cluster, s.NodeName
		finish(m, s.hook.Logs)
	}
	return next, changed
}

// deliver makes an attempt to deliver m if one is due, and reports whether m is done with. m may be nil.
func (s *sender) deliver(ctx context.Context, a *attempts, m *satl.Notification) bool {
	if m == nil {
		return false
	}
	if a.id != m.ID {
		*a = attempts{id: m.ID}
	}
	if a.done || time.Now().Before(a.next) {
		return a.done
	}
	err := s.post(ctx, s.hook, *m)
	s.record(ctx, toWebhook, err)
	refused, _ := errors.AsType[refusal](err)
	if refused.ofContent() {
		a.refusals++
	}
	switch {
	case err == nil:
		s.Log.Info("notification sent", "id", m.ID, "event", m.Event)
	case ctx.Err() == nil && (a.refusals >= maxRefusals || time.Since(m.At) >= giveUpAfter):
		s.Log.Error("notification dropped", "id", m.ID, "event", m.Event, "err", err)
	default:
		a.pause = loop.Double(a.pause, firstRetry, lastRetry)
		a.next = time.Now().Add(max(a.pause, min(refused.retryAfter, lastRetry)))
		return false
	}
	a.done = true
	return true
}
