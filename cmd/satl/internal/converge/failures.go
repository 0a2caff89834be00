// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/host/display"
	"satld/internal/model/progress"
	"satld/internal/util/loop"
)

// patience is how long a command waits before it mentions what is normal during a start: probes that
// do not pass yet, and the wait for another service.
const patience = progress.Patience

// Failures follows the diagnoses of the services that a command waits for, and reports each cause once.
type Failures struct {
	docker   command.Cli
	began    time.Time
	printed  map[cause]string         // the verb with which it was reported
	causes   map[string]string        // by service ID: the latest cause, as a line of an error
	Problems map[string]*satl.Problem // by service ID: the problem with that cause

	holds bool     // a board shows the causes for now, so their reports wait for its end
	held  []report // in their order
}

type cause struct{ serviceID, text string }

type report struct {
	cause
	text string
}

// NewFailures returns the Failures of a command that begins now.
func NewFailures(docker command.Cli) *Failures {
	return &Failures{docker: docker, began: time.Now(), printed: map[cause]string{}, causes: map[string]string{}, Problems: map[string]*satl.Problem{}}
}

// News returns the causes in a fresh status that it has not returned before, with their evidence and advice.
func (f *Failures) News(ctx context.Context, status satl.Status) string {
	waited := time.Since(f.began)
	began := status.At.Add(-waited) // on the daemon's clock
	var text strings.Builder
	for _, d := range status.Services {
		p, verb := currentProblem(d, began)
		if p == nil {
			delete(f.causes, d.ID)
			delete(f.Problems, d.ID)
			continue
		}
		key := cause{d.ID, p.Cause}
		earlier := f.printed[key]
		if earlier == "" && !f.concerns(ctx, d, p, began) {
			continue
		}
		f.Problems[d.ID] = p
		f.causes[d.ID] = output.Printable(d.Name + ": " + strings.TrimSuffix(p.Cause+": "+p.LastWords, ": "))
		jobShown := slices.ContainsFunc(status.Services, func(o satl.Diagnosis) bool { return p.Job != "" && o.Name == p.Job }) // with the same log
		becameFailure := earlier == stillStarts && verb != stillStarts
		if earlier != "" && !becameFailure || jobShown {
			continue
		}
		if verb == stillStarts && (waited < patience || f.holds) {
			continue
		}
		f.printed[key] = verb
		if r := f.describe(d.Name, verb, p, becameFailure); f.holds {
			f.held = append(f.held, report{key, r})
		} else {
			text.WriteString(r)
		}
	}
	return text.String()
}

// describe returns the report of a problem. known says that an earlier report has its cause.
func (f *Failures) describe(service, verb string, p *satl.Problem, known bool) string {
	tone, headline := display.Bad, "service "+output.Printable(service)+" "+verb
	if verb == stillStarts {
		tone = display.Warning
	}
	stderr := display.Of(f.docker.Err())
	if known {
		return stderr.Paint(tone, headline+", for the cause above") + "\n"
	}
	page := statuspage.Page{Screen: statuspage.ScreenOf(f.docker.Err()), Lines: []string{stderr.Paint(tone, headline+":")}}
	page.AddProblem(p)
	return page.String()
}

// Withdraw takes the report of a problem from the held ones, because the caller prints it. p may be nil.
func (f *Failures) Withdraw(serviceID string, p *satl.Problem) {
	f.held = slices.DeleteFunc(f.held, func(r report) bool { return p != nil && r.cause == cause{serviceID, p.Cause} })
}

// PrintHeld prints the reports that have waited for the end of the board.
func (f *Failures) PrintHeld() {
	for _, r := range f.held {
		fmt.Fprint(f.docker.Err(), r.text)
	}
	f.held, f.holds = nil, false
}

// OnScreen reports whether the report of a problem is on the terminal that shows the results. p may be nil.
func (f *Failures) OnScreen(serviceID string, p *satl.Problem) bool {
	onTerminal := f.docker.Out().IsTerminal() && f.docker.Err().IsTerminal()
	return onTerminal && !f.holds && p != nil && f.printed[cause{serviceID, p.Cause}] != ""
}

const stillStarts = "is still starting"

// currentProblem returns what keeps a service from converging, or has since began, and how to announce it.
func currentProblem(d satl.Diagnosis, began time.Time) (p *satl.Problem, verb string) {
	p = progress.ProblemSince(d, began)
	switch {
	case p != d.Problem:
		return p, "had a failure"
	case progress.HasOwnProblem(d):
		return p, "is " + string(d.State)
	default:
		return p, stillStarts
	}
}

// concerns reports whether a problem belongs to what the command has deployed, and not to the spec that it replaces,
// whose tasks may fail and restart until the rollout reaches them. After a rollback the deployed tasks are no longer up
// to date, but they are younger than the command.
func (f *Failures) concerns(ctx context.Context, d satl.Diagnosis, p *satl.Problem, began time.Time) bool {
	if p.TaskID == "" {
		return true
	}
	forward := !d.Job && d.Rollout != nil && !d.Rollout.Decoded().IsRollback()
	if forward {
		began = loop.Later(began, d.Rollout.Started)
	}
	task, _, err := f.docker.Client().TaskInspectWithRaw(ctx, p.TaskID)
	if errdefs.IsNotFound(err) || err == nil && task.CreatedAt.IsZero() { // it is deleted
		return p.At.After(began)
	}
	if err == nil && task.CreatedAt.After(began) && !forward {
		return true
	}
	current, err := TasksOf(ctx, f.docker.Client(), d.ID, true)
	return err == nil && slices.ContainsFunc(current, func(t *api.Task) bool { return t.ID == p.TaskID })
}
