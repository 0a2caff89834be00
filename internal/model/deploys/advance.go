// SPDX-License-Identifier: BSD-2-Clause

package deploys

import (
	"slices"
	"time"

	"satld/api/satl"
	"satld/internal/model/depends"
)

// Request asks the leader to begin a deploy or, with a Report, to continue one.
type Request struct {
	Deploy *Deploy // with a Report, only its Stack, ID and Version count
	Report *Report `json:",omitempty"`
}

// Report is what the written services of a deploy do.
type Report struct {
	Services map[string]Observation // by name
	Expired  bool                   // the Timeout has passed
	Ended    []Run                  // of those that items spare
	// Returned is ResultCompleted when a rollback's services are back and their old tasks have ended, or ResultFailed.
	Returned satl.DeployResult
}

// Observation is what one service does: see progress.Service.
type Observation struct {
	satl.DeployVerdict
	Meets map[depends.Condition]bool
	Stuck bool
}

// turn says what a dependency allows. Of several, the greatest counts.
type turn int

const (
	goOn turn = iota
	wait
	giveUp
)

// Advance applies a report. It returns the items to write now, which it marks as written, and reports whether anything has changed.
func (d *Deploy) Advance(r Report, now time.Time) (due []*Item, changed bool) {
	if d.Atomic && d.lost(r) {
		d.conclude(r)
		d.End(satl.DeployFailed, "")
		return nil, true
	}
	for _, it := range d.Items {
		if !it.Held() {
			continue
		}
		switch next, why := d.turnOf(it, r); next {
		case goOn:
			it.Written, due, changed = now, append(due, it), true
		case giveUp:
			it.skip(why)
			changed = true
		case wait:
		}
	}
	if slices.ContainsFunc(d.Items, (*Item).Held) {
		return due, changed
	}
	switch {
	case slices.ContainsFunc(d.Items, func(it *Item) bool { return it.Written.IsZero() }):
		d.conclude(r)
		d.End(satl.DeployFailed, "")
	case !d.Atomic:
		d.End(satl.DeployDone, "")
	case d.succeeded(r):
		d.conclude(r)
		d.End(satl.DeployDone, "")
	}
	return due, changed || !d.Running()
}

// lost reports whether the deploy can no longer succeed as a whole.
func (d *Deploy) lost(r Report) bool {
	if r.Expired && !d.succeeded(r) {
		return true
	}
	return slices.ContainsFunc(d.Items, func(it *Item) bool {
		return it.Result == satl.ResultFailed || r.Services[it.Name].Result == satl.ResultFailed
	})
}

func (d *Deploy) succeeded(r Report) bool {
	return !slices.ContainsFunc(d.Items, func(it *Item) bool { return !it.Remove && !r.Services[it.Name].Result.Succeeded() })
}

// conclude keeps the verdicts on which the deploy ends. Undoing it destroys their evidence.
func (d *Deploy) conclude(r Report) {
	for _, it := range d.Items {
		seen, ok := r.Services[it.Name]
		decisive := d.Atomic || seen.Result == satl.ResultFailed
		if !ok || !decisive {
			continue
		}
		it.DeployVerdict = seen.DeployVerdict
		if r.Expired && it.Result == satl.ResultPending {
			it.Result = satl.ResultTimedOut
		}
	}
}

// turnOf returns what becomes of a held item, and why it is given up.
func (d *Deploy) turnOf(it *Item, r Report) (next turn, why string) {
	if it.Last && r.Returned == satl.ResultFailed {
		return giveUp, "the others may still need it"
	}
	if it.Last && r.Returned != satl.ResultCompleted {
		return wait, ""
	}
	if slices.ContainsFunc(it.Spares, func(run Run) bool { return !slices.Contains(r.Ended, run) }) {
		next = wait
	}
	for _, w := range it.Waits {
		next = max(next, w.turn(d.Item(w.Name), r.Services[w.Name]))
		if next == giveUp {
			return giveUp, "it comes after " + w.Name + ", which has not succeeded: deploy again when that is fixed"
		}
	}
	return next, ""
}

func (w Wait) turn(dependency *Item, seen Observation) turn {
	if dependency.Held() {
		return wait
	}
	if dependency.Written.IsZero() { // it never will be
		if w.Optional {
			return goOn
		}
		return giveUp
	}
	if w.Enforced || seen.Meets[w.Condition] {
		return goOn
	}
	failed, dispensable := seen.Result == satl.ResultFailed, w.Optional || w.Condition == depends.Started
	switch {
	case dispensable && (failed || seen.Stuck):
		return goOn
	case failed:
		return giveUp
	}
	return wait
}
