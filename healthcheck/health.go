// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
)

// Status is a verdict, as Docker names it.
type Status int

const (
	// Starting means that there is no verdict yet. It is the first status of each
	// run of a container, and of one that this daemon has adopted.
	Starting Status = iota
	// Healthy means that a probe passed, and fewer than Retries in a row have failed
	// since.
	Healthy
	// Unhealthy means that Retries probes in a row failed, or that none passed in
	// the time allowed for the start.
	Unhealthy
)

// String returns Docker's word for the status, as in inspect and events.
func (s Status) String() string { return name(s, "starting", "healthy", "unhealthy") }

// Result is the outcome of one probe.
type Result = probe.Result

// Health is a view of one probe's state, as `docker inspect` shows it. It is a value:
// no reader may change what its fields refer to.
type Health struct {
	Status        Status
	FailingStreak int       // failures in a row that counted
	EverHealthy   bool      // passed at least once; from then on StartPeriod has no effect
	Log           []Result  // the last MaxLog results, oldest first; not nil in a watched container
	NextProbe     time.Time // when the next probe is due; zero while one runs and while paused

	DueSince      time.Time   // when the probe became due that waits for a slot or is being started; else zero
	Withdrawn     bool        // gets no traffic until it passes
	ReplaceReason string      // why it has to be replaced; "" if it has not
	FirstProbe    time.Time   // when the first probe began; zero before
	FailingSince  time.Time   // when the first probe of FailingStreak began; zero if that is 0
	StartBound    time.Time   // when the start fails unless a probe passes before; zero without a limit
	Dips          []time.Time // when the last MaxDips streaks began that ended with a pass
	Evidence      Evidence    // for the record of a failed deploy

	Passes   int          // passes in a row of a container that is still withdrawn: see Settings.ReturnAfter
	Required Requirements // at the last result
	Excused  bool         // the last probe failed during or shortly after an outage of a required service

	FastestPass time.Duration // how long the fastest probe took that has passed; 0 if that is not known
	Waived      bool          // it has never passed, but gets traffic, because its probe is only a guess

	state judge.Probe // has what the fields above do not show
}

// Late returns for how long a probe has been due without running, or 0 if that is less
// than LateAfter. The verdict on a container with a late probe may be out of date.
func (h Health) Late(now time.Time) time.Duration {
	if late := now.Sub(h.DueSince); !h.DueSince.IsZero() && late >= LateAfter {
		return late
	}
	return 0
}

// Transition is a change of a container's Status, Withdrawn, Waived or ReplaceReason. A
// receiver may miss some: the last one has the complete Health.
type Transition struct {
	ID      string // container ID
	From    Status
	To      Status // equal to From if only Withdrawn or ReplaceReason changed
	Streak  int    // failures in a row
	Retries int    // failures in a row that make it unhealthy
	Last    Result // the result that caused the change
	Health  Health

	Readiness bool // of a readiness probe
}

// Reprieves reports whether the change lifts a replacement that an earlier one, or an earlier daemon, has asked for.
func (t Transition) Reprieves() bool {
	return t.Health.ReplaceReason == "" && t.Health.probe(Settings{}, time.Time{}).Reprieves()
}
