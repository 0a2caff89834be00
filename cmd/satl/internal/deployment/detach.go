// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"context"
	"time"

	"satld/api/satl"
	"satld/internal/model/depends"
)

// startWait is how long `up --detach` waits for the first process of a written service. Its rollout may have a
// reason to wait much longer, such as a quorum.
const startWait = time.Minute

// awaitStarts waits until each service has started, as Docker Compose does with --detach. It reports whether
// nothing has prevented that. What becomes of a process afterwards does not count.
func (w *deployWatch) awaitStarts(ctx context.Context) bool {
	w.await(ctx, w.mayStart)
	ok := w.outage == nil
	for _, s := range w.services {
		if culprit := w.blocker(s); culprit != nil {
			culprit.Result, w.abandoned = satl.ResultFailed, true
		}
		if s.Result == satl.ResultSkipped || s.Result == satl.ResultFailed && !s.started {
			ok = false
		}
	}
	return ok && !w.abandoned
}

// mayStart reports whether it is worth waiting for the start of a service.
func (w *deployWatch) mayStart(s *watched) bool {
	switch {
	case !s.Pending(), s.started, w.blocker(s) != nil:
		return false
	case s.written.IsZero():
		return true
	}
	return !s.Seen.Stuck() && time.Since(s.written) < startWait
}

// blocker returns a broken service that keeps another one from starting, or nil.
func (w *deployWatch) blocker(s *watched) *watched {
	waits := s.written.IsZero() || s.Seen.Waits()
	if !s.Pending() || !waits {
		return nil
	}
	for _, d := range s.planned.After {
		other := w.named(d.Name)
		needed := d.Condition == depends.Healthy && !d.Optional
		if needed && other.Seen.Stuck() && !other.Seen.Healthy() {
			return other
		}
		if culprit := w.blocker(other); culprit != nil {
			return culprit
		}
	}
	return nil
}
