// SPDX-License-Identifier: BSD-2-Clause

package statuspage

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/rolloutstate"
)

// detail is how much of the overview is shown. The lower ones leave room for more causes.
type detail int

const (
	withoutAdvice detail = iota
	shortAdvice
	fewHealthy
	everything
)

// New returns the output of `satl status`: all about selected services, or else the most
// detailed overview that fits.
func New(s Screen, status satl.Status, selected bool) Page {
	head := Page{Screen: s}
	head.Add("", headline(status))
	for _, problem := range status.Problems {
		head.Add("PROBLEM  ", problem)
	}
	for _, warning := range status.Warnings {
		head.Add("warning  ", warning)
	}
	for _, stack := range status.Stacks {
		if len(stack.Held) > 0 {
			head.Add("deploy   ", fmt.Sprintf("stack %s: not reached yet: %s", stack.Name, strings.Join(stack.Held, ", ")))
		}
	}
	if selected {
		for _, stack := range status.Stacks {
			head.Add("", strings.TrimSuffix(fmt.Sprintf("stack %s: release %d, %s: %s", stack.Name, stack.Release, stack.Outcome, stack.Reason), ": "))
		}
		for _, d := range status.Services {
			head.blank()
			head.addService(d, status.At)
		}
		return head
	}
	for level := everything; ; level-- {
		p := Page{s, slices.Clone(head.Lines)}
		if p.addOverview(status, level); p.fits() || level == withoutAdvice {
			return p
		}
	}
}

// headline counts services and nodes: "16 of 17 services healthy, 1 down; 3 of 3 nodes ready".
func headline(s satl.Status) string {
	count := map[satl.State]int{}
	for _, d := range s.Services {
		count[d.State]++
	}
	text := fmt.Sprintf("%d of %s healthy", count[satl.Healthy], output.Plural(len(s.Services), "service"))
	if len(s.Services) == 0 {
		text = "no services"
	}
	for _, state := range satl.States {
		if state != satl.Healthy && count[state] > 0 {
			text += fmt.Sprintf(", %d %s", count[state], state)
		}
	}
	if s.Local {
		return "on this node: " + text
	}
	ready, draining, inactive := 0, 0, 0
	for _, n := range s.Nodes {
		if n.State == swarm.NodeStateReady {
			ready++
		}
		if n.Availability == swarm.NodeAvailabilityDrain && n.Tasks > 0 {
			draining++
		} else if n.Availability != swarm.NodeAvailabilityActive {
			inactive++
		}
	}
	text += fmt.Sprintf("; %d of %s ready", ready, output.Plural(len(s.Nodes), "node"))
	if draining > 0 {
		text += fmt.Sprintf(", %d still draining", draining)
	}
	if inactive > 0 {
		text += fmt.Sprintf(", %d drained or paused", inactive)
	}
	if !s.Leaderless.IsZero() {
		text += " " + Age(s.At.Sub(s.Leaderless)) + " ago"
	}
	return text
}

// addOverview adds a row for each service that needs attention, and a list of the others.
func (p *Page) addOverview(s satl.Status, level detail) {
	var rows []satl.Diagnosis
	var healthy []string
	for _, d := range s.Services {
		if d.State != satl.Healthy || d.LastFailure != nil && d.Rollout.Decoded().Phase == rolloutstate.RolledBack {
			rows = append(rows, d)
		} else {
			healthy = append(healthy, d.Name+"("+briefly(d, s.At)+")")
		}
	}
	var stateWidth, nameWidth, servingWidth int
	for _, d := range rows {
		const widest = 20 // one long name must not push all causes aside
		stateWidth, servingWidth = max(stateWidth, len(stateFor(d, s.At))), max(servingWidth, len(servingOf(d)))
		nameWidth = max(nameWidth, min(len(d.Name), widest))
	}
	if len(rows) > 0 {
		p.blank()
	}
	for _, d := range rows {
		row := fmt.Sprintf("%-*s  %-*s  %-*s  ", nameWidth, d.Name, stateWidth, stateFor(d, s.At), servingWidth, servingOf(d))
		if p.holds(row + output.Printable(d.Summary)) {
			p.Add("", row+d.Summary)
		} else {
			p.Add("", row)
			p.Add("  ", d.Summary)
		}
		if d.State.Broken() && d.Problem != nil {
			p.addBriefly(d.Problem, level)
		}
	}
	if level > withoutAdvice {
		p.addNotesBriefly(s.Services, level)
	}
	if len(healthy) == 0 {
		return
	}
	lines := p.Height
	if level < everything {
		lines = 1
	}
	p.blank()
	p.AddAtMost(lines, "healthy: ", strings.Join(healthy, " "))
}

// addNotesBriefly adds a line for each different note, with the services that have it.
func (p *Page) addNotesBriefly(services []satl.Diagnosis, level detail) {
	var texts []string
	names := map[string][]string{}
	for _, d := range services {
		for _, n := range d.Notes {
			if n.Kind == satl.IgnoredKeys { // most projects have some, which would hide the other notes
				continue
			}
			if names[n.Text] == nil {
				texts = append(texts, n.Text)
			}
			names[n.Text] = append(names[n.Text], d.Name)
		}
	}
	if len(texts) == 0 {
		return
	}
	p.blank()
	const few = 3
	for i, text := range texts {
		if i == few && level < everything {
			p.Add("note: ", fmt.Sprintf("%d more; see `satl status SERVICE`", len(texts)-i))
			return
		}
		subject := strings.Join(names[text], ", ")
		if more := len(names[text]) - few; more > 0 {
			subject = fmt.Sprintf("%s and %d more", strings.Join(names[text][:few], ", "), more)
		}
		p.AddAtMost(2, "note: ", subject+": "+text)
	}
}

// AddNotes adds the notes of a service with their advice.
func (p *Page) AddNotes(notes []satl.Note) {
	for _, n := range notes {
		p.Add("note: ", n.Text)
		if n.Advice != "" {
			p.AddAdvice("  try:   ", n.Try())
		}
	}
}

// addBriefly adds what the overview shows below a cause.
func (p *Page) addBriefly(problem *satl.Problem, level detail) {
	if problem.LastWords != "" {
		p.AddAtMost(2, "  log: ", problem.LastWords)
	}
	p.addRequired(problem.Required)
	if (problem.Kind == satl.ProbeFails || problem.Kind == satl.NotReady) && level > shortAdvice {
		for _, e := range problem.Evidence {
			p.AddAtMost(1, "  ", e)
		}
	}
	switch {
	case problem.Advice == "", level == withoutAdvice:
	case level == shortAdvice:
		p.AddAtMost(1, "  try: ", problem.Advice)
	default:
		p.AddAdvice("  try: ", problem.Try())
	}
}

// addService adds all that is known about a service.
func (p *Page) addService(d satl.Diagnosis, now time.Time) {
	serving := servingOf(d)
	if !d.Job {
		serving += " serving"
	}
	p.Add("", fmt.Sprintf("%s: %s, %s", d.Name, StateInSentence(d, now), serving))
	if !d.State.Broken() {
		p.Add("  ", d.Summary)
	}
	if d.Problem != nil {
		p.AddProblem(d.Problem)
	}
	if !d.NextRun.IsZero() {
		p.Add("  next run: ", nextRun(d.NextRun, now))
	}
	p.Add("  image: ", d.Image)
	if len(d.Routes) > 0 {
		p.Add("  routes: ", strings.Join(d.Routes, ", "))
	}
	if d.Description != "" {
		p.Add("  handling: ", d.Description)
	}
	if d.RestartsLeft != nil {
		p.Add("  restarts: ", fmt.Sprintf("%d, %d left in the budget", d.Restarts, *d.RestartsLeft))
	} else if d.Restarts > 0 {
		p.Add("  restarts: ", fmt.Sprint(d.Restarts))
	}
	if r := d.Rollout; r != nil && r.Decoded().Phase != rolloutstate.AwaitingPromotion { // the summary has that
		p.Add("  rollout: ", strings.TrimSuffix(fmt.Sprintf("%s, started %s ago: %s", r.State, Age(now.Sub(r.Started)), r.Message), ": "))
	}
	p.AddNotes(d.Notes)
	p.AddLastFailure(d, now)
}

// nextRun says when a cron job runs: "2030-01-02 03:00 UTC, in 5h".
func nextRun(due, now time.Time) string {
	at := due.UTC().Format("2006-01-02 15:04 MST")
	if due.Before(now) {
		return at + ", overdue by " + Age(now.Sub(due))
	}
	return at + ", in " + Age(due.Sub(now))
}

// AddLastFailure adds when the last task failed, and why unless the service's problem says that.
func (p *Page) AddLastFailure(d satl.Diagnosis, now time.Time) {
	last := d.LastFailure
	if last == nil {
		return
	}
	when := fmt.Sprintf("%s ago, %s", Age(now.Sub(last.At)), taskOf(last))
	if d.Problem != nil && d.Problem.Cause == last.Cause {
		p.Add("last failure: ", when+", with the same cause")
		return
	}
	p.Add("last failure: ", when)
	p.AddProblem(last)
}

// AddProblem adds a cause with its evidence and advice.
func (p *Page) AddProblem(problem *satl.Problem) {
	p.Add("  cause: ", problem.Cause)
	p.addRequired(problem.Required)
	if problem.Task != "" {
		p.Add("  task:  ", taskOf(problem)+" ("+output.ShortID(problem.TaskID)+")")
	}
	for _, e := range problem.Evidence {
		p.Add("  seen:  ", e)
	}
	p.AddLog("  log:   ", problem.Console)
	if problem.Advice != "" {
		p.AddAdvice("  try:   ", problem.Try())
	}
}

// addRequired adds the state of a required service, if that is known.
func (p *Page) addRequired(r *satl.Required) {
	if r == nil || r.State == "" {
		return
	}
	if r.Stopped {
		p.Add("  ", r.Name+" is stopped")
		return
	}
	p.Add("  ", fmt.Sprintf("%s is %s: %s", r.Name, r.State, r.Summary))
}

func taskOf(p *satl.Problem) string {
	if p.Node == "" {
		return p.Task
	}
	return p.Task + " on " + p.Node
}

// stateFor returns a state with its age. Broken ones stand out in capitals.
func stateFor(d satl.Diagnosis, now time.Time) string {
	state := string(d.State)
	if d.State.Broken() {
		state = strings.ToUpper(state)
	}
	if ageUnknown(d, now) {
		return state
	}
	return state + " " + Age(now.Sub(d.Since))
}

// StateInSentence returns a state with its age, as in "down for 35s".
func StateInSentence(d satl.Diagnosis, now time.Time) string {
	if ageUnknown(d, now) {
		return string(d.State)
	}
	return string(d.State) + " for " + Age(now.Sub(d.Since))
}

// ageUnknown reports whether d.Since is only the time of the request, as it is until a silent node is Down.
func ageUnknown(d satl.Diagnosis, now time.Time) bool {
	nodeLost := d.Problem != nil && d.Problem.Kind == satl.NodeLost
	return nodeLost && now.Sub(d.Since) < time.Second
}

// briefly returns what the overview says about a healthy service.
func briefly(d satl.Diagnosis, now time.Time) string {
	if d.NextRun.After(now) {
		return "job, next in " + Age(d.NextRun.Sub(now))
	}
	return servingOf(d)
}

func servingOf(d satl.Diagnosis) string {
	if d.Job {
		return "job"
	}
	return fmt.Sprintf("%d/%d", d.ServingReplicas(), d.Desired)
}

// Age formats a duration in its largest unit of which it has at least two.
func Age(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%ds", max(d, 0)/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%dm", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%dh", d/time.Hour)
	}
	return fmt.Sprintf("%dd", d/day)
}
