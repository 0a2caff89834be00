// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"cmp"
	"fmt"
	"strings"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
	"satld/internal/model/progress"
	"satld/internal/model/rolloutstate"
)

// ToneOf returns the tone of a result.
func ToneOf(r satl.DeployResult) display.Tone {
	switch {
	case r.Succeeded():
		return display.Good
	case r == satl.ResultFailed, r == satl.ResultTimedOut:
		return display.Bad
	}
	return display.Warning
}

// pendingRow returns the row of a service that has no result yet, without its step.
func pendingRow(d *satl.Diagnosis) display.Row {
	row := display.Row{State: "starting", Tone: display.Busy}
	row.Text = fmt.Sprintf("%d/%d serving", d.ServingReplicas(), d.Desired)
	if d.Job {
		row.State, row.Text = "running", ""
	}
	rollout := d.Rollout.Decoded()
	if !rollout.Active() {
		if progress.HasOwnProblem(*d) && !d.Problem.Tentative {
			row.State, row.Tone = string(d.State), display.Warning
		}
		return row
	}
	updated := min(d.Rollout.Updated, d.Desired)
	if rollout.Phase == rolloutstate.RollingBack {
		row.State, row.Tone, row.Text = "rollback", display.Warning, fmt.Sprintf("%s, %d restored", row.Text, updated)
	} else {
		row.State, row.Text = "updating", fmt.Sprintf("%s, %d new", row.Text, updated)
	}
	row.Awaits = holdOf(rollout)
	return row
}

// holdOf returns what holds a rollout back although its tasks could go on, or "".
func holdOf(state rolloutstate.State) string {
	switch {
	case state.HeldByJob():
		return "waiting for job " + state.Job
	case state.AwaitedMembers != "":
		return "to keep a majority, waiting for " + state.AwaitedMembers
	case state.Phase == rolloutstate.SparingLastTask:
		return "the last serving task stays until another one serves"
	}
	return ""
}

// stepTexts follow the names of tasks. A timer with a limit follows those that end with "watching" or "waiting".
var stepTexts = map[satl.StepKind]string{
	satl.StepRestart:    "to be restarted, waiting",
	satl.StepDependency: "waiting for",
	satl.StepImage:      "getting the image",
	satl.StepProbe:      "not healthy yet",
	satl.StepPort:       "not listening yet",
	satl.StepWatch:      "running, watching",
	satl.StepConfirm:    "waiting for the next probe",
	satl.StepRun:        "running",
	satl.StepStart:      "starting",
	satl.StepStop:       "stopping",
	satl.StepRoom:       "waiting for room",
	satl.StepNode:       "waiting for a node",
	satl.StepTurn:       "prepared",
}

// stepText describes a step of a service, as in "web.2 healthy, watching".
func stepText(step *satl.Step, d *satl.Diagnosis) string {
	who := step.Task
	if d.Stack != "" {
		who = strings.TrimPrefix(who, d.Stack+"_")
	}
	if d.Job {
		who = strings.TrimSuffix(who, ".0") // a job counts its slots from 0, and mostly has one
	}
	if step.Tasks > 1 || who == "" {
		who = output.Plural(step.Tasks, "task")
	}
	what := cmp.Or(stepTexts[step.Kind], string(step.Kind)) // a later daemon may know more kinds
	switch {
	case step.Kind == satl.StepWatch && d.Probed:
		what = "healthy, watching"
	case step.Kind == satl.StepDependency:
		what += " " + strings.Join(step.Services, ", ")
	case step.Kind == satl.StepStop && d.Rollout.Active() && step.Tasks == 1:
		who = "the former " + who
	}
	return who + " " + what
}

// detailsOf returns the cause of a problem, with the line of the log that explains it, and the advice.
func detailsOf(p *satl.Problem) []display.Detail {
	details := []display.Detail{{Label: "cause", Text: p.Cause}}
	if p.Tentative {
		details[0].Label = "seen"
	}
	if p.LastWords != "" {
		details = append(details, display.Detail{Label: "log", Text: p.LastWords})
	}
	if p.Advice != "" {
		details = append(details, display.Detail{Label: "try", Advice: p.Try()})
	}
	return details
}
