// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"satld/internal/host/finding"
	"satld/internal/util/loop"
)

// checkWait is how long the start and `docker info` wait for the checks of the host.
const checkWait = time.Second

// recentFindings runs the checks of the host on demand, one pass at a time. A slow host or a tool that hangs
// delays no caller for long, and causes no warning by being late.
type recentFindings struct {
	check func() []finding.Finding
	log   *slog.Logger // gets the findings of the first pass

	mu   sync.Mutex
	done <-chan struct{} // of the latest pass
	last []finding.Finding
}

// warnings returns the warnings of a new pass or, if that takes longer than checkWait, those of the one before.
func (r *recentFindings) warnings() []string {
	r.mu.Lock()
	if first := r.done == nil; first || loop.Closed(r.done) {
		r.done = loop.Go(func() { r.pass(first) })
	}
	done := r.done
	r.mu.Unlock()
	loop.Wait(context.Background(), done, checkWait)
	r.mu.Lock()
	defer r.mu.Unlock()
	return finding.Warnings(r.last...)
}

func (r *recentFindings) pass(first bool) {
	found := r.check()
	for _, f := range found {
		if first && f.Severity > finding.Note {
			r.log.Warn(f.String(), "check", f.Topic)
		} else if first && f.Severity == finding.Note {
			r.log.Info(f.String(), "check", f.Topic)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = found
}
