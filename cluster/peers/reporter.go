// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"satld/traffic"
)

// Reporter sends the reports of this node to the managers, or without them to the other nodes.
type Reporter struct {
	Sequence *ReportSequence
	// Own returns this node's backends, and a channel that is closed when they
	// change.
	Own func() ([]traffic.Backend, <-chan struct{})
	// Managers returns the addresses of the other managers.
	Managers func() []string
	// Send sends a report to one manager.
	Send func(ctx context.Context, addr string, r Report) error
	// Peers returns the IDs of the other nodes while no manager may pass a report on to them, and else
	// nothing. SendPeer sends a report to one of them. Both are optional.
	Peers    func() []string
	SendPeer func(ctx context.Context, nodeID string, r Report) error
	// Wake gets a value when other nodes may need more tasks; optional. See ReportSequence.SetNeeded.
	Wake <-chan struct{}
	Log  *slog.Logger
}

const (
	sendTimeout = 2 * time.Second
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
	retry := time.NewTicker(sendRetry / 2)
	defer retry.Stop()
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	for {
		report, changed := r.Sequence.Recent(r.Own)
		recipients := r.recipients(report, published)
		for to := range recipients {
			mustWait := busy[to] || time.Since(failed[to]) < sendRetry
			if mustWait || !r.Sequence.urgent(report, reported[to]) {
				continue
			}
			busy[to] = true
			go r.deliver(ctx, delivery{to, report}, results)
		}
		maps.DeleteFunc(reported, func(to recipient, _ Report) bool { return !recipients[to] })
		maps.DeleteFunc(failed, func(to recipient, _ time.Time) bool { return !recipients[to] })
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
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
			if res.to.managerAddr != "" && res.report.Seq > published.Seq {
				published = res.report
			}
		}
	}
}

// recipients returns the managers and, if none of them passes a report on, the other nodes. These would
// otherwise learn of a verdict only with their next poll.
func (r *Reporter) recipients(report, published Report) set[recipient] {
	all := make(set[recipient])
	for _, addr := range r.Managers() {
		all[recipient{managerAddr: addr}] = true
	}
	if r.Peers == nil || report.Seq == published.Seq {
		return all
	}
	if ids := r.Peers(); len(ids) > 0 && r.Sequence.urgent(report, published) {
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
