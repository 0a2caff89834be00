// SPDX-License-Identifier: BSD-2-Clause

package judge_test

import (
	"slices"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/taskhealth"
)

// checkGrid is the time between the moments at which the recorded checks began.
const checkGrid = 450 * time.Millisecond

var (
	checksTrack   = judge.Track{Role: taskhealth.Checks}
	lastCallTrack = judge.Track{Role: taskhealth.Live, Purpose: judge.LastCall}
)

// replay is the scheduler and the node of one trace. Like these, it learns of a conclusion only by an action.
// The inputs keep their recorded times, even if Step has asked for other ones.
type replay struct {
	started, now time.Time
	world        world
	task         judge.Task
	unscheduled  bool // the trace has only results

	timers    map[judge.Track]time.Time
	attempts  map[judge.Track]judge.Attempt // under way
	abandoned map[judge.Track]bool          // these have yet to end
	tried     bool                          // the last step has asked for a regular attempt

	verdicts [taskhealth.Probes]judge.Verdict
	proof    taskhealth.Proof
	standing taskhealth.Standing
	ejection taskhealth.Ejection

	shown     map[string]string // the last decision about each part of the state
	decisions []string          // of this line
	late      []string          // what has become of late probes since that was last shown
	lastCall  time.Time         // when one has begun that no review has shown yet
}

func newReplay(inputs []input) *replay {
	r := &replay{
		started: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Truncate(checkGrid),
		timers:  map[judge.Track]time.Time{}, attempts: map[judge.Track]judge.Attempt{},
		abandoned: map[judge.Track]bool{}, shown: map[string]string{},
	}
	if i := slices.IndexFunc(inputs, func(in input) bool { return in.kind == "checks" }); i >= 0 {
		r.started = r.started.Add(inputs[i].parseDuration(inputs[i].fields["grid"]) - inputs[i].at)
	}
	for _, role := range []taskhealth.Role{taskhealth.Live, taskhealth.Ready} {
		r.showProbe(role)
	}
	r.showLoad()
	r.showEjection()
	return r
}

// play returns the decisions that follow from an input.
func (r *replay) play(in input) []string {
	r.now, r.decisions = r.started.Add(in.at), nil
	role := in.role()
	regular := judge.Track{Role: role}
	switch in.kind {
	case "facts":
		r.changeFacts(in)
	case "watch":
		r.watch(in, role)
	case "settings":
		r.step(judge.Amend{Role: role, Rules: in.rules(r.task.Probes[role].Rules)})
	case "due":
		if r.due(regular) {
			r.start(regular)
		}
	case "queued":
		r.due(regular)
	case "start":
		r.start(regular)
	case "skipped":
		if r.due(regular) {
			r.skip(regular)
		}
	case "result":
		r.result(in, regular)
	case "stuck":
		r.stuck(in, role)
	case "unstuck":
		in.result(r.now) // the monitor drops it
		r.skip(regular)
		r.showLoad()
	case "pause":
		r.step(judge.Pause{Role: role})
		r.showSchedule(role)
	case "pause-late":
		r.late = slices.Compact(r.late)
		r.showLoad()
	case "resume":
		r.step(judge.Resume{Role: role})
		r.showSchedule(role)
	case "late":
		r.lateResult(in, judge.Track{Role: role, Purpose: judge.Late})
	case "last-call":
		r.lateResult(in, lastCallTrack)
	case "review":
		r.review()
	case "checks":
		r.beginChecks(in)
	case "checks-end":
		r.step(judge.End{Role: taskhealth.Checks})
	case "check-due":
		if r.dueCheck() {
			r.decide("check", r.attempts[checksTrack].Timeout)
		}
	case "check":
		r.checked(in)
	case "look":
		r.look(in)
	default:
		in.t.Fatalf("%s: unknown input", in.text)
	}
	return r.decisions
}

// step gives an event to Step, and carries out the orders and actions.
func (r *replay) step(e judge.Event) {
	task, orders, actions := judge.Step(r.task, e, r.world.Facts, r.now)
	r.task, r.tried = task, false
	for _, a := range actions {
		switch {
		case a.Do.IsVerdict():
			r.verdicts[a.Role] = task.Probes[a.Role].Verdict
		case a.Do == taskhealth.Prove:
			r.proof = a.Proof
		case a.Do == taskhealth.Report:
			r.report(a.Standing)
		case a.Do == taskhealth.Eject:
			r.ejection = a.Ejection
		}
	}
	for _, o := range orders {
		switch o.Do {
		case judge.Wait:
			r.timers[o.Track] = o.At
		case judge.Try:
			r.try(o.Track)
		case judge.Abandon:
			r.abandon(o.Track)
		}
	}
}

func (r *replay) report(s taskhealth.Standing) {
	if r.world.stops {
		s.Load, s.Overload = r.standing.Load, r.standing.Overload
	}
	r.standing = s
}

func (r *replay) try(t judge.Track) {
	switch {
	case t.Purpose == judge.Regular:
		r.tried = true
	case r.abandoned[t]:
		r.step(judge.Skipped{Track: t})
	case t.Purpose == judge.Late:
		r.attempts[t] = r.task.Attempt(t, r.now)
		r.late = append(r.late, field("probe-late", r.attempts[t].Timeout))
	default:
		r.attempts[t], r.lastCall = r.task.Attempt(t, r.now), r.now
	}
}

func (r *replay) abandon(t judge.Track) {
	if _, runs := r.attempts[t]; runs && t.Purpose != judge.Regular {
		r.abandoned[t], r.late = true, append(r.late, "abandon-late")
	}
	delete(r.timers, t)
	delete(r.attempts, t)
}

func (r *replay) changeFacts(in input) {
	before := r.world.Facts
	if r.world.read(in, r.started); r.world.Facts != before {
		r.step(judge.Reconsider{})
	}
}

func (r *replay) watch(in input, role taskhealth.Role) {
	p := judge.Probe{Rules: in.rules(judge.Rules{}), Started: r.started}
	first := r.started.Add(p.Delay())
	due := first.Sub(r.started)
	in.read(map[string]any{
		"proved": &p.Start.Proved, "withdrawn": &p.Withdrawn, "waived": &p.Waived, "fastest": &p.Run.FastestPass,
		"due": &due, "unscheduled": &r.unscheduled,
	})
	if in.has("adopted") && !p.Start.Proved && first.Before(r.started.Add(due)) {
		p.Start.FirstProbe = first // by the earlier daemon
	}
	in.take("bare")       // its facts say so too
	in.take("in-rollout") // likewise
	readName(in, "load", &r.standing.Load, loadNames)
	readName(in, "overload", &r.standing.Overload, overloadNames)
	r.showLoad()
	r.decisions = nil // these were inputs

	if r.verdicts[role] = p.Verdict; role == taskhealth.Live {
		r.task.Standing = r.standing
	}
	r.step(judge.Begin{Role: role, Probe: p, First: r.started.Add(due)})
	r.showSchedule(role)
}

// due ends the wait for a regular probe, and reports whether Step asks for an attempt.
func (r *replay) due(t judge.Track) bool {
	delete(r.timers, t)
	if r.step(judge.Due{Track: t}); !r.tried {
		r.showSchedule(t.Role)
	}
	return r.tried
}

func (r *replay) start(t judge.Track) {
	r.attempts[t] = r.task.Attempt(t, r.now)
	r.decide(methodNames[r.attempts[t].Method], r.attempts[t].Timeout)
}

func (r *replay) skip(t judge.Track) {
	r.step(judge.Skipped{Track: t})
	r.showSchedule(t.Role)
}

// end gives the result of an attempt to Step.
func (r *replay) end(in input, t judge.Track) (control bool) {
	e := judge.Ended{Track: t, Attempt: r.attempts[t], Result: in.result(r.now), Seen: r.world.seen}
	delete(r.attempts, t)
	r.step(e)
	return e.Result.Control
}

func (r *replay) result(in input, t judge.Track) {
	if control := r.end(in, t); !control {
		log := r.task.Probes[t.Role].Log
		last := log[len(log)-1]
		if last.Busy {
			r.decide("busy", true)
		}
		if last.Patience > 0 {
			r.decide("patience", last.Patience)
		}
	}
	r.showSchedule(t.Role)
	r.showLoad()
}

func (r *replay) stuck(in input, role taskhealth.Role) {
	r.step(judge.Stuck{Role: role, Result: in.result(r.now)})
	r.showProbe(role)
	w := &r.task.Probes[role]
	r.decide("again", w.Wait(r.world.Facts)+w.Rules.Timeout)
}

func (r *replay) lateResult(in input, t judge.Track) {
	_, runs := r.attempts[t]
	delete(r.abandoned, t)
	switch abandoned := in.has("abandoned"); {
	case runs == abandoned: // the recording had other decisions
		in.result(r.now)
		delete(r.attempts, t)
		r.step(judge.Skipped{Track: t})
		r.decide("unexpected", true)
	case runs:
		r.end(in, t)
	}
	r.showLoad()
}

// review takes the place of Step's timer for a look at a spared task, because the recording has its own times.
func (r *replay) review() {
	if _, waits := r.timers[lastCallTrack]; waits {
		delete(r.timers, lastCallTrack)
		r.step(judge.Due{Track: lastCallTrack})
	}
	if r.standing.Spared == taskhealth.InDoubt {
		r.decide("spared", true)
		r.showNext(lastCallTrack)
	}
	if r.lastCall.IsZero() {
		return
	}
	r.decide("last-call", r.attempts[lastCallTrack].Timeout)
	if ago := r.now.Sub(r.lastCall); ago > 0 {
		r.decide("ago", ago)
	}
	r.lastCall = time.Time{}
}

func (r *replay) beginChecks(in input) {
	var first time.Duration
	e := &r.ejection
	in.read(map[string]any{"first": &first, "failing": &e.Failing, "penalty": &e.InPenalty, "lasting": &e.Lasting})
	in.take("grid") // see newReplay
	r.showEjection()
	r.decisions = nil // these were inputs

	r.task.Checks.Ejection = *e
	r.step(judge.Begin{Role: taskhealth.Checks, First: r.now.Add(first)})
	r.decide("repeats", roleNames[r.task.Attempt(checksTrack, r.now).With])
}

// dueCheck ends the wait for a check, and reports whether one begins.
func (r *replay) dueCheck() bool {
	delete(r.timers, checksTrack)
	if r.step(judge.Due{Track: checksTrack}); r.tried {
		r.attempts[checksTrack] = r.task.Attempt(checksTrack, r.now)
	} else {
		r.showNext(checksTrack)
	}
	return r.tried
}

func (r *replay) checked(in input) {
	r.end(in, checksTrack)
	r.showEjection()
	r.showNext(checksTrack)
	r.showLoad()
}

func (r *replay) look(in input) {
	in.take("paused") // its facts say so too
	if in.has("error") {
		in.fields["exit"], in.fields["phase"] = "-1", "setup"
	}
	if r.dueCheck() {
		r.checked(in)
	} else {
		in.result(r.now)
	}
}

func (r *replay) decide(key string, value any) { r.decisions = append(r.decisions, field(key, value)) }

// show adds a decision if a part of the state has changed.
func (r *replay) show(owner, key string, value any) {
	if text := field(key, value); r.shown[owner+key] != text {
		r.shown[owner+key], r.decisions = text, append(r.decisions, text)
	}
}

func (r *replay) showProbe(role taskhealth.Role) {
	owner, told, w := roleNames[role], r.verdicts[role], &r.task.Probes[role]
	r.show(owner, "status", statusNames[told.Status])
	r.show(owner, "streak", w.Failing.Count)
	r.show(owner, "withdrawn", told.Withdrawn)
	r.show(owner, "waived", told.Waived)
	r.show(owner, "excused", w.Excused)
	r.show(owner, "start-bound", timeSince(r.started, w.Start.Bound))
	r.show(owner, "replace", told.ReplaceReason)
	r.show(owner, "unconfirmed", r.proof.Unconfirmed && w.Proof.Unconfirmed)
	live, ready := &r.task.Probes[taskhealth.Live], &r.task.Probes[taskhealth.Ready]
	streak, unconfirmed := live.Failing.Count+ready.Failing.Count > 0, live.Proof.Unconfirmed || ready.Proof.Unconfirmed
	r.show(owner, "wrong-flag", r.proof.Streak != streak || r.proof.Unconfirmed != unconfirmed)
}

// showSchedule shows a probe with its next attempt.
func (r *replay) showSchedule(role taskhealth.Role) {
	if r.showProbe(role); !r.unscheduled {
		r.showNext(judge.Track{Role: role})
	}
}

func (r *replay) showNext(t judge.Track) { r.decide("next", timeSince(r.now, r.timers[t])) }

func (r *replay) showLoad() {
	r.show("", "load", loadNames[r.standing.Load])
	r.show("", "overload", overloadNames[r.standing.Overload])
	r.show("", "no-queue", r.standing.NoQueue)
	r.decisions, r.late = append(r.decisions, r.late...), nil
}

func (r *replay) showEjection() {
	r.show("", "failing", r.ejection.Failing)
	r.show("", "penalty", r.ejection.InPenalty)
	r.show("", "lasting", r.ejection.Lasting)
}

func timeSince(from, t time.Time) string {
	if t.IsZero() {
		return "never"
	}
	return seconds(t.Sub(from))
}
