// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"context"
	"sync"
	"time"

	"satld/healthcheck/probe"
)

// Watch is a container to probe.
type Watch struct {
	ID      string    // container ID
	TaskID  string    // for log messages
	Service string    // whose share of the slots it uses; "" is a share of its own
	Started time.Time // when the main process started

	// Adopted containers are those of an earlier daemon. The fields below are
	// what that daemon knew about them.
	Adopted     bool
	Proved      bool          // it has passed, so that the rules for a start do not apply
	Withdrawn   bool          // it is out of traffic, and stays so until it passes
	Waived      bool          // see Health
	FastestPass time.Duration // likewise

	Settings Settings
	Probe    probe.Probe
	// Changed is called at each change of Status, Withdrawn, Waived or ReplaceReason, in
	// order. The monitor's loop calls it, so it must not block. It is not called
	// after Remove has returned.
	Changed func(Transition)
	// Failing is called like Changed, when FailingStreak leaves 0 and when it returns to 0.
	Failing func(failing bool)
	// Current returns the Settings before each attempt, because a task's labels say which are guesses. It must not
	// block, and may be nil.
	Current func() Settings
	// Proof may be nil.
	Proof *Proof
	// Required is called before each result is judged, and must not block. It may be nil.
	Required func() Requirements
	// Around makes each attempt by calling attempt, and may add to its result. It may block, and may be nil.
	Around func(ctx context.Context, timeout time.Duration, attempt func() Result) Result
}

// watched is a container that is watched. If Watch is called again for the same
// container, it makes a new watched, so that a late result of the old one changes
// nothing. Only the loop uses the fields, except for published.
type watched struct {
	Watch
	health     Health
	proof      proofState
	paused     bool
	warnedFlap time.Time // when the last warning of flapping was logged
	lane       *lane
	place      // in Monitor.scheduled

	mu        sync.Mutex
	published Health // what readers see
}

// newWatched returns a container without results, whose first probe is due at first.
func newWatched(w Watch, first time.Time) *watched {
	c := &watched{Watch: w}
	c.Service = cmp.Or(w.Service, w.ID)
	c.health = Health{Log: []Result{}, NextProbe: first, Evidence: NoEvidence()}
	c.health.Evidence.Readiness = w.Settings.Readiness
	if w.Adopted {
		c.health.proved, c.health.Withdrawn = w.Proved, w.Withdrawn
		c.health.Waived, c.health.FastestPass = w.Waived, w.FastestPass
		if probed := w.Started.Add(NextDelay(Health{}, w.Settings)); !w.Proved && probed.Before(first) {
			c.health.FirstProbe = probed // by the earlier daemon: a restart does not extend the limit on the start
		}
	}
	c.publish()
	return c
}

// publish shows the current health to readers. A probe does that four times, so it allocates nothing.
func (c *watched) publish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.published = c.health
}

// read returns the published health.
func (c *watched) read() Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.published
}

// requirements returns what is known now of the services that the container requires.
func (c *watched) requirements() Requirements {
	if c.Required == nil {
		return Requirements{}
	}
	return c.Required()
}

// delay returns the wait from the end of a probe to the next.
func (c *watched) delay() time.Duration {
	if c.health.controlDue {
		return 0
	}
	return c.proofDelay(NextDelay(c.health, c.Settings))
}

// nextAttempt returns what the next attempt calls. That calls started when the probe runs.
func (c *watched) nextAttempt() func(ctx context.Context, timeout time.Duration, started func()) Result {
	do := c.bareAttempt()
	if c.Around == nil {
		return do
	}
	return func(ctx context.Context, timeout time.Duration, started func()) Result {
		return c.Around(ctx, timeout, func() Result { return do(ctx, timeout, started) })
	}
}

// bareAttempt is nextAttempt without Watch.Around.
func (c *watched) bareAttempt() func(ctx context.Context, timeout time.Duration, started func()) Result {
	do := c.Probe.Attempt
	if gated, ok := c.Probe.(probe.Gated); ok && c.health.inGate(c.Settings) {
		if do = gated.AttemptGate; c.health.controlDue {
			do = gated.AttemptControl
		}
	} else if staged, ok := c.Probe.(probe.Staged); ok {
		return staged.AttemptStaged
	}
	return func(ctx context.Context, timeout time.Duration, started func()) Result {
		started()
		return do(ctx, timeout)
	}
}

// attempt is a probe in flight. Only the loop uses it, except for ended.
type attempt struct {
	place     // in Monitor.deadlines
	of        *watched
	kill      context.CancelFunc
	ended     chan struct{} // closed when nothing it started still runs
	begun     time.Time
	overdue   time.Time // when it counts as impossible to kill
	hasSlot   bool
	abandoned bool // its result does not count
	stuck     bool // it could not be killed: it has counted as a failure
}

// done reports whether the loop only has to wait for the attempt to end.
func (a *attempt) done() bool { return a.abandoned && a.stuck }

// releaseSlot frees the attempt's slot, if it still has it.
func (a *attempt) releaseSlot() {
	if a.hasSlot {
		a.hasSlot = false
		a.of.lane.release(a.of)
	}
}

// deadline returns when the loop has to act on the attempt, unless it is done.
func (a *attempt) deadline() time.Time {
	if a.hasSlot {
		return a.begun.Add(SlotLimit)
	}
	return a.overdue
}

// monotonicStart returns a main process's start on the monotonic clock, so that
// setting the wall clock later changes nothing. A start in the future, because
// the clock was set back, is now.
func monotonicStart(started, now time.Time) time.Time {
	if started.IsZero() || started.After(now) {
		return now
	}
	return now.Add(-now.Sub(started))
}

// firstDue returns when a container is first probed: StartInterval or Settings.First
// after its main process started. Adopted containers would all be due at once, so
// they are spread over the next StartInterval: the nth one gets the nth point of a
// sequence. One whose Settings.First is not over yet keeps its time.
func firstDue(w Watch, now time.Time, nth uint64) time.Time {
	first := w.Started.Add(NextDelay(Health{}, w.Settings))
	if !w.Adopted {
		return first
	}
	spread := max(w.Settings.StartInterval, MinDuration)
	due := now.Add(time.Duration(float64(spread) * (1 - radicalInverse(nth))))
	if w.Settings.First != 0 && !w.Proved && first.After(due) {
		return first
	}
	return due
}

// radicalInverse returns the nth point, in [0, 1), of the van der Corput
// sequence to base 5, any part of which is spread evenly. With a hash of the ID
// instead, 27 of 100 first probes fall into the fullest fifth; with this, 20.
func radicalInverse(n uint64) float64 {
	x, digit := 0.0, 1.0
	for ; n > 0; n /= 5 {
		digit /= 5
		x += digit * float64(n%5)
	}
	return x
}
