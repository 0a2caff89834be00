// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/model/progress"
)

// patience is how long a command waits before it mentions what is normal during a start: probes that
// do not pass yet, and the wait for another service.
const patience = progress.Patience

// Failures follows the diagnoses of the services that a command waits for.
type Failures struct {
	docker   command.Cli
	began    time.Time
	printed  map[[2]string]bool       // by service ID and cause
	causes   map[string]string        // by service ID: the latest cause, as a line of an error
	Problems map[string]*satl.Problem // by service ID: the problem with that cause
}

// NewFailures returns the Failures of a command that begins now.
func NewFailures(docker command.Cli) *Failures {
	return &Failures{docker: docker, began: time.Now(), printed: map[[2]string]bool{}, causes: map[string]string{}, Problems: map[string]*satl.Problem{}}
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
		key := [2]string{d.ID, p.Cause}
		if verb == stillStarts { // it is printed again when it has become a failure
			key[1] += verb
		}
		if !f.printed[key] && !f.concerns(ctx, d.ID, p, began) {
			continue
		}
		f.Problems[d.ID] = p
		f.causes[d.ID] = output.Printable(d.Name + ": " + strings.TrimSuffix(p.Cause+": "+p.LastWords, ": "))
		jobShown := slices.ContainsFunc(status.Services, func(o satl.Diagnosis) bool { return p.Job != "" && o.Name == p.Job }) // with the same log
		if f.printed[key] || verb == stillStarts && waited < patience || jobShown {
			continue
		}
		f.printed[key] = true
		report := statuspage.Page{Screen: statuspage.ScreenOf(f.docker.Err())}
		report.Add("", "service "+d.Name+" "+verb+":")
		report.AddProblem(p)
		text.WriteString(report.String())
	}
	return text.String()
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

// concerns reports whether a problem belongs to what the command has deployed, and not to the spec that
// it replaces. After a rollback its tasks are no longer up to date, but they are younger than the command.
func (f *Failures) concerns(ctx context.Context, serviceID string, p *satl.Problem, began time.Time) bool {
	if p.TaskID == "" {
		return true
	}
	task, _, err := f.docker.Client().TaskInspectWithRaw(ctx, p.TaskID)
	if errdefs.IsNotFound(err) || err == nil && task.CreatedAt.IsZero() { // it is deleted
		return p.At.After(began)
	}
	if err == nil && task.CreatedAt.After(began) {
		return true
	}
	current, err := tasksOf(ctx, f.docker.Client(), serviceID, true)
	return err == nil && slices.ContainsFunc(current, func(t swarm.Task) bool { return t.ID == p.TaskID })
}
