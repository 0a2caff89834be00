// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"satld/traffic"
)

// Reporter sends the reports of this node to the managers.
type Reporter struct {
	Sequence *ReportSequence
	// Own returns this node's backends, and a channel that is closed when they
	// change.
	Own func() ([]traffic.Backend, <-chan struct{})
	// Managers returns the addresses of the other managers.
	Managers func() []string
	// Send sends a report to one manager.
	Send func(ctx context.Context, addr string, r Report) error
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

// Run sends a report to every manager at each change, until ctx is done. Changes that no other node
// needs wait for up to resendInterval.
func (r *Reporter) Run(ctx context.Context) error {
	type result struct {
		addr   string
		report Report // zero after a failure
	}
	results := make(chan result)
	// All by the manager's address.
	reported := make(map[string]Report)  // the last report that it got
	busy := make(map[string]bool)        // a report is on its way
	failed := make(map[string]time.Time) // when the last attempt failed
	retry := time.NewTicker(sendRetry / 2)
	defer retry.Stop()
	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	for {
		report, changed := r.Sequence.Recent(r.Own)
		managers := make(map[string]bool)
		for _, addr := range r.Managers() {
			managers[addr] = true
			if busy[addr] || time.Since(failed[addr]) < sendRetry || !r.Sequence.urgent(report, reported[addr]) {
				continue
			}
			busy[addr] = true
			go func() {
				bounded, cancel := context.WithTimeout(ctx, sendTimeout)
				defer cancel()
				res := result{addr, report}
				if err := r.Send(bounded, addr, report); err != nil {
					r.Log.Debug("cannot report serving tasks to a manager", "manager", addr, "err", err)
					res.report = Report{}
				}
				select {
				case results <- res:
				case <-ctx.Done():
				}
			}()
		}
		maps.DeleteFunc(reported, func(addr string, _ Report) bool { return !managers[addr] })
		maps.DeleteFunc(failed, func(addr string, _ time.Time) bool { return !managers[addr] })
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-retry.C:
		case <-r.Wake:
		case <-resend.C:
			maps.DeleteFunc(reported, func(_ string, last Report) bool { return last.Seq != report.Seq || len(report.Containers) > 0 })
		case res := <-results:
			delete(busy, res.addr)
			delete(reported, res.addr)
			delete(failed, res.addr)
			if res.report.Seq == 0 {
				failed[res.addr] = time.Now()
			} else {
				reported[res.addr] = res.report
			}
		}
	}
}
