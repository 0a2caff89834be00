// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"satld/internal/host/bsdsys"
	"satld/internal/host/platform"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/network"
)

// repairInterval is the time between two checks of the networks. The packet filter is
// checked as often.
const repairInterval = 5 * time.Second

// repairDelay is the time from the loss of a link to the check, so that one check follows many changes.
const repairDelay = 250 * time.Millisecond

// networkRepair restores networks that another program changed.
type networkRepair struct {
	networks *network.Manager
	peers    *overlayPeers
	changed  func() // called after a repair
	log      *slog.Logger
	passes   passMetrics
	failures *fault.Streak

	lastErr string // of the last pass; "" if it succeeded
}

func (r *networkRepair) run(ctx context.Context) error {
	tick := time.NewTicker(repairInterval)
	defer tick.Stop()
	lost := make(chan struct{}, 1)
	watching := loop.Go(func() { r.watch(ctx, lost) })
	defer func() { <-watching }()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		case <-lost:
			if !loop.Sleep(ctx, repairDelay) {
				return ctx.Err()
			}
		}
		begun := time.Now()
		r.pass(ctx)
		r.passes.observe(time.Since(begun), r.lastErr == "")
	}
}

// watch nudges lost when FreeBSD reports the loss of a link or an address.
func (r *networkRepair) watch(ctx context.Context, lost chan<- struct{}) {
	if platform.OS != "freebsd" {
		return
	}
	if err := bsdsys.Host.WatchLinks(ctx, func() { loop.Nudge(lost) }); err != nil {
		r.log.Warn("cannot watch interfaces; only the periodic check repairs them", "err", err)
	}
}

// passMetrics counts and times the passes.
type passMetrics struct {
	seconds prometheus.Observer
	passes  *prometheus.CounterVec // by outcome
}

func newPassMetrics(r prometheus.Registerer) passMetrics {
	sweep := prometheus.Labels{"sweep": "network"}
	return passMetrics{
		promauto.With(r).NewHistogram(prometheus.HistogramOpts{
			Name: "satl_reconcile_pass_seconds", Help: "Duration of a check of this node's networks.", ConstLabels: sweep,
		}),
		promauto.With(r).NewCounterVec(prometheus.CounterOpts{
			Name: "satl_reconcile_passes_total", Help: "Checks of this node's networks by outcome.", ConstLabels: sweep,
		}, []string{"outcome"}),
	}
}

func (m passMetrics) observe(took time.Duration, ok bool) {
	m.seconds.Observe(took.Seconds())
	outcome := "error"
	if ok {
		outcome = "ok"
	}
	m.passes.WithLabelValues(outcome).Inc()
}

// pass checks and repairs all networks once. It logs an error only if the last pass did
// not have the same one.
func (r *networkRepair) pass(ctx context.Context) {
	repairs, err := r.networks.Repair(ctx)
	err = errors.Join(err, r.peers.apply(ctx))
	r.failures.Note(err)
	for _, done := range repairs {
		log := r.log
		if done.ContainerID != "" {
			log = log.With("container", done.ContainerID)
		}
		log.Warn("network repaired", "what", done.What)
	}
	if len(repairs) > 0 {
		r.changed()
	}
	if err == nil || ctx.Err() != nil {
		r.lastErr = ""
		return
	}
	if err.Error() != r.lastErr {
		r.log.Error("network not repaired, retrying", "err", err)
	}
	r.lastErr = err.Error()
}
