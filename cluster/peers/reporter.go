// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"satld/internal/util/loop"
	"satld/traffic"
)

// Reporter sends the reports of this node to the managers, and to the other nodes if a manager is missing.
type Reporter struct {
	Sequence *ReportSequence
	// Own returns this node's backends, and a channel that is closed when they
	// change.
	Own func() ([]traffic.Backend, <-chan struct{})
	// Managers returns the addresses of the other managers.
	Managers func() []string
	// Send sends a report to one manager.
	Send func(ctx context.Context, addr string, r Report) error
	// Peers returns the IDs of the other nodes while some may not get a report through their manager, and else
	// nothing. late has the addresses of the managers that have not taken one in time. SendPeer sends a report
	// to one of the nodes. Both are optional.
	Peers    func(late []string) []string
	SendPeer func(ctx context.Context, nodeID string, r Report) error
	// Wake gets a value when other nodes may need more tasks; optional. See ReportSequence.SetNeeded.
	Wake <-chan struct{}
	Log  *slog.Logger
}

const (
	sendTimeout = 2 * time.Second
	// lateAfter is how long a report waits for a manager until it also goes to the other nodes. The
	// workers of a manager that hangs need much longer to notice that.
	lateAfter = 500 * time.Millisecond
	// sendRetry is the wait after a failed attempt. Meanwhile managers may learn of
	// the change anyway, because they also ask for reports.
	sendRetry = time.Second
	// resendInterval is how often a report with containers is repeated. A manager that has
	// restarted and does not poll has no other source of their names.
	resendInterval = 10 * time.Second
)

// recipient is a manager, or else any other node.
type recipient struct{ managerAddr, nodeID string }

// delivery is the result of sending a report.
type delivery struct {
	to     recipient
	report Report // zero after a failure
}

// Run sends a report to every manager at each change, until ctx is done. Changes that no other node
// needs wait for up to resendInterval.
func (r *Reporter) Run(ctx context.Context) error {
	results := make(chan delivery)
	reported := make(map[recipient]Report)  // the last report that it got
	busy := make(map[recipient]bool)        // a report is on its way
	failed := make(map[recipient]time.Time) // when the last attempt failed
	var published Report                    // the newest one that a manager has got
	owed := make(arrears)
	retry := time.NewTicker(sendRetry / 2)
	defer retry.Stop()
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	for {
		report, changed := r.Sequence.Recent(r.Own)
		now := time.Now()
		recipients := r.recipients(report, published, owed.late(now))
		for to := range recipients {
			mustWait := busy[to] || time.Since(failed[to]) < sendRetry
			if mustWait || !r.Sequence.urgent(report, reported[to]) {
				continue
			}
			busy[to] = true
			if to.managerAddr != "" && owed[to.managerAddr].IsZero() {
				owed[to.managerAddr] = now.Add(lateAfter)
			}
			go r.deliver(ctx, delivery{to, report}, results)
		}
		maps.DeleteFunc(reported, func(to recipient, _ Report) bool { return !recipients[to] })
		maps.DeleteFunc(failed, func(to recipient, _ time.Time) bool { return !recipients[to] })
		maps.DeleteFunc(owed, func(addr string, _ time.Time) bool { return !recipients[recipient{managerAddr: addr}] })
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-owed.next(now):
		case <-retry.C:
		case <-r.Wake:
		case <-resend.C:
			maps.DeleteFunc(reported, func(to recipient, last Report) bool {
				outdated := last.Seq != report.Seq || len(report.Containers) > 0
				return to.managerAddr != "" && outdated
			})
		case res := <-results:
			delete(busy, res.to)
			delete(reported, res.to)
			delete(failed, res.to)
			if res.report.Seq == 0 {
				failed[res.to] = time.Now()
				continue
			}
			reported[res.to] = res.report
			delete(owed, res.to.managerAddr)
			if res.to.managerAddr != "" && res.report.Seq > published.Seq {
				published = res.report
			}
		}
	}
}

// arrears has, by the address of each manager that has yet to take a report, when it counts as late.
type arrears map[string]time.Time

// late returns the managers that are late at a time.
func (a arrears) late(now time.Time) (addrs []string) {
	for addr, at := range a {
		if !at.After(now) {
			addrs = append(addrs, addr)
		}
	}
	return addrs
}

// next returns a channel that gets a value when another manager becomes late after a time, or nil.
func (a arrears) next(now time.Time) <-chan time.Time {
	var first time.Time
	for _, at := range a {
		if at.After(now) {
			first = loop.Earliest(first, at)
		}
	}
	if first.IsZero() {
		return nil
	}
	return time.After(time.Until(first))
}

// recipients returns the managers and, if one of them may not pass a report on, the other nodes. These would
// otherwise learn of a verdict only with their next poll.
func (r *Reporter) recipients(report, published Report, late []string) set[recipient] {
	all := make(set[recipient])
	for _, addr := range r.Managers() {
		all[recipient{managerAddr: addr}] = true
	}
	if r.Peers == nil || len(late) == 0 && report.Seq == published.Seq {
		return all
	}
	if ids := r.Peers(late); len(ids) > 0 && (len(late) > 0 || r.Sequence.urgent(report, published)) {
		for _, id := range ids {
			all[recipient{nodeID: id}] = true
		}
	}
	return all
}

func (r *Reporter) deliver(ctx context.Context, d delivery, results chan<- delivery) {
	bounded, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	send, to := r.Send, d.to.managerAddr
	if to == "" {
		send, to = r.SendPeer, d.to.nodeID
	}
	if err := send(bounded, to, d.report); err != nil {
		r.Log.Debug("cannot report serving tasks", "to", to, "err", err)
		d.report = Report{}
	}
	select {
	case results <- d:
	case <-ctx.Done():
	}
}
