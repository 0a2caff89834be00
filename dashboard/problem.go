// SPDX-License-Identifier: BSD-2-Clause

package dashboard

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/model/remedy"
	"satld/internal/model/rolloutstate"
)

// quoter prepares what a service's tasks have printed for a page. Every such text passes through it.
type quoter struct {
	mask
	trusted bool // the viewer has a password or a token. Others get no text that a task wrote
}

// quoted returns what build makes with the quoter of a service. It may call build twice.
func quoted[T any](ctx context.Context, d *dashboard, s satl.Diagnosis, build func(quoter) T) T {
	q := quoter{d.maskOf(ctx, s), d.Password != "" || d.Token != ""}
	if q.trusted {
		q.mask = d.withSecrets(ctx, q.mask, func(m mask) { build(quoter{m, true}) })
	}
	return build(q)
}

// quote is the evidence of a failure, as it may be shown.
type quote struct {
	Evidence, Console []string
	Locked            bool // there is some, but the dashboard has no password
	Forgotten         bool // the task's spec is gone, so its output cannot be masked
}

func (q quoter) quote(evidence, console []string) quote {
	if !q.trusted {
		return quote{Locked: len(evidence)+len(console) > 0}
	}
	return quote{Evidence: q.lines(evidence), Console: q.lines(console)}
}

// output returns a text that may quote a task, or "" for a viewer that is not trusted.
func (q quoter) output(text string) string {
	if !q.trusted {
		return ""
	}
	return q.text(text)
}

// rollout returns the message of an update. After a failure, that has the error of a task.
func (q quoter) rollout(state swarm.UpdateState, message string) string {
	s := rolloutstate.FromAPI(&swarm.UpdateStatus{State: state, Message: message})
	if s.Advancing() && !s.IsRollback() || s.Completed() {
		return cmp.Or(q.text(message), string(state))
	}
	if s.HeldByJob() { // the mask of this service does not fit the job's error
		return q.text("update paused by job " + s.Job)
	}
	return cmp.Or(q.output(message), strings.ReplaceAll(string(state), "_", " "))
}

// The kinds of problems, by what their texts take from a task's output. Any other kind may quote it in its cause.
var (
	// observedKinds take nothing.
	observedKinds = []satl.ProblemKind{
		satl.Constraint, satl.Placement, satl.ImageMissing, satl.Pulling, satl.Waiting, satl.NodeLost, satl.OutOfMemory, satl.OpenFiles,
		satl.ProbePort, satl.RequiredDown, satl.PortClosed, satl.PortTaken, satl.FirewallDrops, satl.RouteFails, satl.AppUnhealthy, satl.ImageHealth,
		satl.Overloaded, satl.NeverDue, satl.Overdue,
	}
	// advisedKinds have a cause in satld's own words, but their advice follows from the log.
	advisedKinds = []satl.ProblemKind{satl.Exits, satl.ProbeFails, satl.NotReady}
)

// plainCauses stand for causes that may quote a task.
var plainCauses = map[satl.ProblemKind]string{
	satl.StartFails:    "cannot be started",
	satl.ProbeCommand:  "its probe cannot run",
	satl.Withdrawn:     "withdrawn from traffic",
	satl.RolloutPaused: "the rollout is paused after a failure",
}

// unquoted returns a cause if it cannot quote a task, or else a vaguer one.
func unquoted(kind satl.ProblemKind, cause string) string {
	if kind == "" || slices.Contains(observedKinds, kind) || slices.Contains(advisedKinds, kind) {
		return cause
	}
	return cmp.Or(plainCauses[kind], "has a problem of the kind "+string(kind))
}

// problem is a satl.Problem as it may be shown. It copies single fields, so that a new one is hidden until it is added here.
type problem struct {
	Cause              string
	Advice             remedy.Advice
	TaskID, Task, Node string
	At                 moment
	Quote              quote
	LastWords          []string       // the line that names a crash, if there is one and logs are shown
	Required           *satl.Required // its Summary is not shown, because the mask is that of this service
}

func (q quoter) problem(p *satl.Problem, now time.Time) *problem {
	if p == nil {
		return nil
	}
	shown := &problem{Cause: p.Cause, Advice: p.Try(), TaskID: p.TaskID, Task: p.Task, Node: p.Node, At: moment{p.At, now}, Required: p.Required}
	if p.Job != "" { // the mask of this service does not fit the job's output
		shown.Cause = "held back by job " + p.Job
		return shown
	}
	shown.Quote = q.quote(p.Evidence, p.Console)
	if p.LastWords != "" {
		shown.LastWords = q.quote(nil, []string{p.LastWords}).Console
	}
	switch {
	case slices.Contains(observedKinds, p.Kind):
	case q.trusted:
		shown.Cause = q.text(p.Cause)
	default:
		shown.Cause, shown.Advice, shown.Quote.Locked = unquoted(p.Kind, p.Cause), nil, true
	}
	return shown
}

// diagnosis is a satl.Diagnosis as it may be shown. Its own fields hide those that quote tasks.
type diagnosis struct {
	satl.Diagnosis
	Since                      moment
	Summary                    string
	Problem, LastFailure, Also *problem
	Notes                      []note
}

func (q quoter) diagnosis(s satl.Diagnosis, now time.Time) diagnosis {
	shown := diagnosis{
		Diagnosis: s, Since: moment{s.Since, now},
		Problem: q.problem(s.Problem, now), LastFailure: q.problem(s.LastFailure, now), Also: q.problem(s.Also, now),
	}
	for _, n := range s.Notes {
		shown.Notes = append(shown.Notes, q.note(n, shown.Also))
	}
	shown.Summary = q.summary(s, shown)
	return shown
}

// summary returns the daemon's summary, unless a text that it may contain has been masked or hidden. It then has only
// the most important of these texts.
func (q quoter) summary(s satl.Diagnosis, shown diagnosis) string {
	var message string
	var failure *satl.Problem
	if s.Rollout != nil {
		failure = s.Rollout.Failure
	}
	shownFailure := q.problem(failure, time.Time{})
	intact := sameCause(s.Problem, shown.Problem) && (s.Problem != nil || sameCause(s.LastFailure, shown.LastFailure) && sameCause(failure, shownFailure))
	if r := s.Rollout; r != nil && r.Message != "" {
		message = q.rollout(r.State, r.Message)
		intact = intact && message == r.Message
	}
	switch r := s.Rollout.Decoded(); {
	case intact:
		return s.Summary
	case s.Problem != nil:
		return shown.Problem.Cause
	case s.Canaries != nil && !r.HeldByJob() && !r.Paused(): // it only counts them
		return s.Summary
	case s.State.Settled() && r.Trigger == rolloutstate.Automatic && failure != nil:
		return "the last update was rolled back: " + shownFailure.Cause
	case r.Active(), r.Paused(), s.Job && message != "":
		return message
	}
	return string(lookOfService(s))
}

// sameCause reports whether a problem, which may be nil, is shown with its cause as it is.
func sameCause(p *satl.Problem, shown *problem) bool { return p == nil || p.Cause == shown.Cause }

// note is a satl.Note as it may be shown.
type note struct {
	Text   string
	Advice remedy.Advice
}

// note returns a note as it may be shown. Two kinds repeat the cause of a problem; other may be nil.
func (q quoter) note(n satl.Note, other *problem) note {
	switch {
	case n.Kind == satl.OtherCause && other != nil:
		return note{"task " + other.Task + " has another problem: " + other.Cause, other.Advice}
	case n.Kind == satl.Crashes:
		return note{cmp.Or(q.output(n.Text), "it keeps crashing"), n.Try()}
	}
	return note{q.text(n.Text), n.Try()}
}
