// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"satld/api/internal/incident"
	"satld/api/satl"
	"satld/internal/host/atomicfile"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// sender records the incidents that one manager finds, and plans and delivers its messages.
type sender struct {
	*Notifier
	hook     satl.Webhook // zero if there is none
	mark     *incident.Mark
	recorder *incident.Recorder // nil unless it leads

	leading, watching desk // for the ledger in the store, and for own
	own               ownLedger
	unsaved           bool // own is not in its file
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
		n.Log.Warn("cannot read the open alarms of this manager", "file", ownFile, "err", err)
	}
	if id := n.cluster().ID; err != nil || s.own.Cluster != id {
		s.own = ownLedger{Cluster: id}
	}
	s.mark, err = incident.ReadMark(n.StateDir, n.NodeName, n.Boot, swarmspec.Time(n.cluster().Meta.CreatedAt))
	s.checkMark(err)
	return s
}

func (s *sender) checkMark(err error) {
	if err != nil {
		s.Log.Warn("cannot keep the time at which this manager last had a leader", "err", err)
	}
}

// configure applies the settings.
func (s *sender) configure(set settings) {
	if hook := *cmp.Or(set.Webhook, new(satl.Webhook)); hook != s.hook { // the change may be the remedy
		s.hook, s.leading.next, s.watching.next = hook, time.Time{}, time.Time{}
	}
	if set.Webhook != nil {
		active := set.Mutes.active(time.Now())
		s.leading.mutes, s.watching.mutes = active, active
		return
	}
	s.leading, s.watching = desk{}, desk{}
	if len(s.own.Open) > 0 || s.own.Pending != nil {
		s.keep(ledger{})
	}
	s.update(func(state *State) {
		state.Watching, state.Incidents, state.Deliveries.Webhook = false, nil, satl.Delivery{}
	})
}

func (s *sender) pass(ctx context.Context, set settings) time.Duration {
	s.configure(set)
	missing, pause := s.missingLeader(ctx), period
	if set.Webhook != nil {
		pause = min(s.hook.After/4, period)
		s.watchLeader(ctx, missing)
	}
	if missing != nil {
		s.follow(missing)
		return min(pause, leaderPoll)
	}
	if !s.leads() {
		s.follow(nil)
		return pause
	}
	rest, err := s.lead(ctx)
	var stuck string
	if err != nil && ctx.Err() == nil && s.leads() {
		s.Log.Warn("cannot record incidents or plan notifications", "err", err)
		stuck = err.Error()
	}
	s.update(func(state *State) { state.Stuck, state.gap = stuck, s.mark.Gap(time.Now()) })
	return max(pause, rest)
}

// follow is the pass of a manager that does not lead. missing is nil if another one does.
func (s *sender) follow(missing error) {
	s.leading.planner, s.recorder = planner{}, nil
	if missing == nil {
		s.checkMark(s.mark.See(time.Now()))
	} else {
		s.mark.Miss(missing)
	}
	s.update(func(state *State) {
		state.Stuck, state.gap = "", s.mark.Gap(time.Now())
		if s.own.Pending == nil { // the next leader's calls count
			state.Deliveries.Webhook = satl.Delivery{}
		}
	})
}

// lead makes a pass over the status. It returns the pause that keeps the passes of a large cluster cheap.
func (s *sender) lead(ctx context.Context) (rest time.Duration, err error) {
	begun := time.Now()
	status, err := s.Status(ctx)
	rest = min(10*time.Since(begun), time.Minute)
	if err != nil || !s.leads() {
		return rest, err
	}
	if s.recorder == nil {
		s.recorder = &incident.Recorder{Reader: &s.incidents, Store: s.Cluster.Store(), Failures: s.Failures, Log: s.Log}
	}
	sightings, err := s.recorder.Record(ctx, status, s.mark.Gap(begun))
	if err != nil {
		return rest, err
	}
	s.checkMark(s.mark.See(begun))
	if s.hook == (satl.Webhook{}) {
		return max(rest, restWithoutWebhook(status)), nil
	}
	return rest, s.tell(ctx, viewOf(status, sightings))
}

// restWithoutWebhook returns a pause that grows with the cluster, since no alarm waits for the next pass.
func restWithoutWebhook(s satl.Status) (rest time.Duration) {
	const perTask, longest = 3 * time.Millisecond, 30 * time.Second
	for _, n := range s.Nodes {
		rest += time.Duration(n.Tasks) * perTask
	}
	return min(rest, longest)
}

// tell plans and delivers the leader's next message.
func (s *sender) tell(ctx context.Context, v view) (err error) {
	db := s.Cluster.Store()
	var l ledger
	var version api.Version
	read := func() error {
		db.View(func(tx store.ReadTx) { l, version, err = get[ledger](tx, ledgerID) })
		return err
	}
	if read() != nil {
		return err
	}
	if s.leading.tracks == nil {
		db.View(func(tx store.ReadTx) { s.leading.resume(l, s.incidents.Ends(tx)) })
	}
	s.leading.observe(l, v, s.hook.After, time.Now())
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
	if s.unsaved {
		s.keep(s.own.ledger)
	}
	s.watching.observe(s.own.ledger, leaderView(s.NodeName, missing), s.hook.After, time.Now())
	next, speaks := s.plan(&s.watching, s.own.ledger)
	disowned := false
	if speaks && len(s.own.Open) == 0 {
		speaks, disowned = s.speaksForManagers(ctx)
	}
	if speaks {
		s.keep(next)
	}
	s.update(func(state *State) { state.Watching, state.Incidents = !disowned, s.own.keys() })
	if s.deliver(ctx, &s.watching.attempts, s.own.Pending) {
		s.own.Pending = nil
		s.keep(s.own.ledger)
	}
}

// speaksForManagers reports whether this manager is the one to report a missing leader: the first by ID of those
// that reach each other, unless one of them has a leader or has reported already. It is
// disowned, and silent, if one does not count it, as after a demotion that it has missed.
func (s *sender) speaksForManagers(ctx context.Context) (speaks, disowned bool) {
	others, errs := s.askManagers(ctx) // some are expected to be lost
	if slices.ContainsFunc(errs, func(err error) bool { return grpcstatus.Code(err) == codes.PermissionDenied }) {
		return false, true
	}
	leftToOther := slices.ContainsFunc(others, func(o State) bool {
		return o.HasLeader || len(o.Incidents) > 0 || o.Watching && o.NodeID < s.Cluster.NodeID()
	})
	return !leftToOther, false
}

// keep replaces this manager's own ledger. A full disk may be why there is no leader, so it stops no message.
func (s *sender) keep(l ledger) {
	s.own.ledger = l
	data, err := json.Marshal(s.own)
	if err == nil {
		err = atomicfile.WriteDurably(filepath.Join(s.StateDir, ownFile), data, 0o600)
	}
	if err != nil && !s.unsaved {
		s.Log.Warn("cannot save the open alarms of this manager; retrying", "file", ownFile, "err", err)
	}
	s.unsaved = err != nil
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
