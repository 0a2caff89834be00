// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

// detail is how much of the overview is shown. The lower ones leave room for more causes.
type detail int

const (
	withoutAdvice detail = iota
	shortAdvice
	fewHealthy
	everything
)

// statusPage returns the output of `satl status`: all about selected services, or else the most
// detailed overview that fits.
func statusPage(s screen, status satl.Status, selected bool) page {
	head := page{screen: s}
	head.add("", headline(status))
	for _, problem := range status.Problems {
		head.add("PROBLEM  ", problem)
	}
	for _, warning := range status.Warnings {
		head.add("warning  ", warning)
	}
	for _, stack := range status.Stacks {
		if len(stack.Held) > 0 {
			head.add("deploy   ", fmt.Sprintf("stack %s: not reached yet: %s", stack.Name, strings.Join(stack.Held, ", ")))
		}
	}
	if selected {
		for _, stack := range status.Stacks {
			head.add("", strings.TrimSuffix(fmt.Sprintf("stack %s: release %d, %s: %s", stack.Name, stack.Release, stack.Outcome, stack.Reason), ": "))
		}
		for _, d := range status.Services {
			head.blank()
			head.addService(d, status.At)
		}
		return head
	}
	for level := everything; ; level-- {
		p := page{s, slices.Clone(head.lines)}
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
	text := fmt.Sprintf("%d of %s healthy", count[satl.Healthy], plural(len(s.Services), "service"))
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
	ready, inactive := 0, 0
	for _, n := range s.Nodes {
		if n.State == swarm.NodeStateReady {
			ready++
		}
		if n.Availability != swarm.NodeAvailabilityActive {
			inactive++
		}
	}
	text += fmt.Sprintf("; %d of %s ready", ready, plural(len(s.Nodes), "node"))
	if inactive > 0 {
		text += fmt.Sprintf(", %d drained or paused", inactive)
	}
	if !s.Leaderless.IsZero() {
		text += " " + age(s.At.Sub(s.Leaderless)) + " ago"
	}
	return text
}

// addOverview adds a row for each service that needs attention, and a list of the others.
func (p *page) addOverview(s satl.Status, level detail) {
	var rows []satl.Diagnosis
	var healthy []string
	for _, d := range s.Services {
		if d.State != satl.Healthy || d.LastFailure != nil && d.Rollout != nil && d.Rollout.State == swarm.UpdateStateRollbackCompleted {
			rows = append(rows, d)
		} else {
			healthy = append(healthy, d.Name+"("+servingOf(d)+")")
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
		if p.holds(row + printable(d.Summary)) {
			p.add("", row+d.Summary)
		} else {
			p.add("", row)
			p.add("  ", d.Summary)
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
	lines := p.height
	if level < everything {
		lines = 1
	}
	p.blank()
	p.addAtMost(lines, "healthy: ", strings.Join(healthy, " "))
}

// addNotesBriefly adds a line for each different note, with the services that have it.
func (p *page) addNotesBriefly(services []satl.Diagnosis, level detail) {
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
			p.add("note: ", fmt.Sprintf("%d more; see `satl status SERVICE`", len(texts)-i))
			return
		}
		subject := strings.Join(names[text], ", ")
		if more := len(names[text]) - few; more > 0 {
			subject = fmt.Sprintf("%s and %d more", strings.Join(names[text][:few], ", "), more)
		}
		p.addAtMost(2, "note: ", subject+": "+text)
	}
}

// addNotes adds the notes of a service with their advice.
func (p *page) addNotes(notes []satl.Note) {
	for _, n := range notes {
		p.add("note: ", n.Text)
		if n.Advice != "" {
			p.add("  try:   ", n.Advice)
		}
	}
}

// addBriefly adds what the overview shows below a cause.
func (p *page) addBriefly(problem *satl.Problem, level detail) {
	if problem.LastWords != "" {
		p.addAtMost(2, "  log: ", problem.LastWords)
	}
	p.addRequired(problem.Required)
	if (problem.Kind == satl.ProbeFails || problem.Kind == satl.NotReady) && level > shortAdvice {
		for _, e := range problem.Evidence {
			p.addAtMost(1, "  ", e)
		}
	}
	switch {
	case problem.Advice == "", level == withoutAdvice:
	case level == shortAdvice:
		p.addAtMost(1, "  try: ", problem.Advice)
	default:
		p.add("  try: ", problem.Advice)
	}
}

// addService adds all that is known about a service.
func (p *page) addService(d satl.Diagnosis, now time.Time) {
	serving := servingOf(d)
	if !d.Job {
		serving += " serving"
	}
	p.add("", fmt.Sprintf("%s: %s, %s", d.Name, stateInSentence(d, now), serving))
	if !d.State.Broken() {
		p.add("  ", d.Summary)
	}
	if d.Problem != nil {
		p.addProblem(d.Problem)
	}
	p.add("  image: ", d.Image)
	if d.Description != "" {
		p.add("  handling: ", d.Description)
	}
	if d.RestartsLeft != nil {
		p.add("  restarts: ", fmt.Sprintf("%d, %d left in the budget", d.Restarts, *d.RestartsLeft))
	} else if d.Restarts > 0 {
		p.add("  restarts: ", fmt.Sprint(d.Restarts))
	}
	if r := d.Rollout; r != nil && !r.Held { // the summary has that
		p.add("  rollout: ", strings.TrimSuffix(fmt.Sprintf("%s, started %s ago: %s", r.State, age(now.Sub(r.Started)), r.Message), ": "))
	}
	p.addNotes(d.Notes)
	p.addLastFailure(d, now)
}

// addLastFailure adds when the last task failed, and why unless the service's problem says that.
func (p *page) addLastFailure(d satl.Diagnosis, now time.Time) {
	last := d.LastFailure
	if last == nil {
		return
	}
	when := fmt.Sprintf("%s ago, %s", age(now.Sub(last.At)), taskOf(last))
	if d.Problem != nil && d.Problem.Cause == last.Cause {
		p.add("last failure: ", when+", with the same cause")
		return
	}
	p.add("last failure: ", when)
	p.addProblem(last)
}

// addProblem adds a cause with its evidence and advice.
func (p *page) addProblem(problem *satl.Problem) {
	p.add("  cause: ", problem.Cause)
	p.addRequired(problem.Required)
	if problem.Task != "" {
		p.add("  task:  ", taskOf(problem)+" ("+shortID(problem.TaskID)+")")
	}
	for _, e := range problem.Evidence {
		p.add("  seen:  ", e)
	}
	for _, line := range problem.Console {
		p.add("  log:   ", line)
	}
	if problem.Advice != "" {
		p.add("  try:   ", problem.Advice)
	}
}

// addRequired adds the state of a required service, if that is known.
func (p *page) addRequired(r *satl.Required) {
	if r != nil && r.State != "" {
		p.add("  ", fmt.Sprintf("%s is %s: %s", r.Name, r.State, r.Summary))
	}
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
	return state + " " + age(now.Sub(d.Since))
}

// stateInSentence returns a state with its age, as in "down for 35s".
func stateInSentence(d satl.Diagnosis, now time.Time) string {
	if ageUnknown(d, now) {
		return string(d.State)
	}
	return string(d.State) + " for " + age(now.Sub(d.Since))
}

// ageUnknown reports whether d.Since is only the time of the request, as it is until a silent node is Down.
func ageUnknown(d satl.Diagnosis, now time.Time) bool {
	nodeLost := d.Problem != nil && d.Problem.Kind == satl.NodeLost
	return nodeLost && now.Sub(d.Since) < time.Second
}

func servingOf(d satl.Diagnosis) string {
	if d.Job {
		return "job"
	}
	return fmt.Sprintf("%d/%d", d.Serving, d.Desired)
}

// age formats a duration in its largest unit of which it has at least two.
func age(d time.Duration) string {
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
