// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"satld/internal/host/command"
	"satld/internal/model/hostdrops"
	"satld/internal/util/loop"
)

const (
	// watchInterval is the time between two looks at the generation of nftables, which cost no process.
	watchInterval = 2 * time.Second
	// rereadInterval is how long a change can go unnoticed that is none of nftables, as one of the older iptables.
	rereadInterval = time.Minute
	// restFactor makes a Watcher rest this many times as long as it has worked. satld's own writes change the generation too.
	restFactor = 20
)

// Watcher keeps the result of Drops up to date.
type Watcher struct {
	bridges func(context.Context) []string
	log     *slog.Logger
	changed chan struct{}
	label   atomic.Pointer[string]

	report  hostdrops.Report
	lastErr string
}

// NewWatcher returns a Watcher. bridges returns Needs.Bridges.
func NewWatcher(bridges func(context.Context) []string, log *slog.Logger) *Watcher {
	w := &Watcher{bridges: bridges, log: log, changed: make(chan struct{}, 1)}
	w.label.Store(new(string))
	return w
}

// Label returns the value of hostdrops.Label.
func (w *Watcher) Label() string { return *w.label.Load() }

// Changed returns a channel for one receiver, which gets a value after Label has changed.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Run reads the rules whenever they may have changed, until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	var read time.Time
	var known uint16
	for pause := time.Duration(0); loop.Sleep(ctx, pause); {
		pause = watchInterval
		current, err := generation()
		mayHaveChanged := err != nil || current != known || time.Since(read) >= rereadInterval
		// While something is dropped, the operator waits to see the remedy work.
		if !mayHaveChanged && len(w.report.Drops) == 0 {
			continue
		}
		read, known = time.Now(), current
		if err := w.pass(ctx); err != nil {
			return err
		}
		pause = min(max(pause, restFactor*time.Since(read)), rereadInterval)
	}
	return ctx.Err()
}

// pass renews the label. Rules that cannot be read count as harmless, and `satld doctor` reports them.
func (w *Watcher) pass(ctx context.Context) error {
	drops, err := Drops(ctx, command.Run, func() []string { return w.bridges(ctx) })
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.logFailure(err)
	if slices.Equal(drops, w.report.Drops) {
		return nil
	}
	w.report = hostdrops.Report{Drops: drops, Since: time.Now().UTC().Truncate(time.Second)}
	label, err := w.report.Encode()
	if err != nil {
		return err
	}
	for _, d := range drops {
		w.log.Warn("firewall drops traffic of tasks", "firewall", d.Firewall, "fix", d.Fix)
	}
	if len(drops) == 0 {
		w.log.Info("firewall passes traffic of tasks again")
	}
	w.label.Store(&label)
	loop.Nudge(w.changed)
	return nil
}

// logFailure logs an error unless the last pass had the same one.
func (w *Watcher) logFailure(err error) {
	if err == nil {
		w.lastErr = ""
		return
	}
	if err.Error() != w.lastErr {
		w.log.Warn("cannot read the rules of other firewalls", "err", err)
	}
	w.lastErr = err.Error()
}
