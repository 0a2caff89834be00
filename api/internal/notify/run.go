// SPDX-License-Identifier: BSD-2-Clause

package notify

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/managing"
	"satld/api/satl"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
)

const (
	// period is the longest usual time between two passes.
	period = 5 * time.Second
	// leaderPoll is that time without a leader. A leader that no pass sees would join two gaps into one.
	leaderPoll = time.Second
	// The pause after a failed delivery doubles from firstRetry to lastRetry.
	firstRetry, lastRetry = 5 * time.Second, 5 * time.Minute
	// giveUpAfter is how long a message is retried, and maxRefusals how often if the receiver refuses its content.
	giveUpAfter, maxRefusals = 24 * time.Hour, 3
	// ownFile, in the state directory, has the ledger about a missing leader. It contains no URL.
	ownFile = "notify.json"
)

// Run records incidents, and sends messages and heartbeats, until ctx is done.
func (n *Notifier) Run(ctx context.Context) error {
	managing.Run(ctx, n.Cluster, func(ctx context.Context) {
		var loops sync.WaitGroup
		s := n.newSender()
		loops.Go(func() { n.repeat(ctx, s.pass, rolloutCompleted) })
		loops.Go(func() { n.repeat(ctx, (&beater{Notifier: n}).pass) })
		loops.Wait()
		s.checkMark(s.mark.Close(time.Now()))
		n.update(func(s *State) { *s = State{} })
	})
	return nil
}

// rolloutCompleted is worth a pass at once, because the removal of its service may follow, and deletes the result.
var rolloutCompleted = api.EventUpdateService{Checks: []api.ServiceCheckFunc{
	func(_, s *api.Service) bool { return s.UpdateStatus != nil && s.UpdateStatus.CompletedAt != nil },
}}

// repeat calls pass after the pause that it returns, when the settings change, and after some other events. A negative pause has no end.
func (n *Notifier) repeat(ctx context.Context, pass func(context.Context, settings) time.Duration, others ...api.Event) {
	r, byID := &api.Resource{ID: settingsID}, []api.ResourceCheckFunc{api.ResourceCheckID}
	changed, cancel := storewatch.Changes(n.Cluster.Store().WatchQueue(), append(others,
		api.EventCreateResource{Resource: r, Checks: byID}, api.EventUpdateResource{Resource: r, Checks: byID}, api.EventDeleteResource{Resource: r, Checks: byID})...)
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
