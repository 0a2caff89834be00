// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/loop"
	"satld/internal/progress"
)

// outageLimit is how long a deploy waits for a daemon that does not answer. That covers a restart or an election.
const outageLimit = time.Minute

// watched is a service that a deploy waits for.
type watched struct {
	progress.Service
	planned *deploy.Service
	version swarm.Version // the last one that is known to have the deploy's spec
	written time.Time
	shown   string
}

// deployWatch follows the services of a deploy, and prints each change of their states.
type deployWatch struct {
	deployment
	daemon   deploy.Daemon
	plan     *deploy.Plan
	services []*watched
	failures *failures
	deadline time.Time // zero without a limit
	outage   error     // why the daemon's answers are missing
}

func newDeployWatch(d deployment, daemon deploy.Daemon, plan *deploy.Plan, deadline time.Time) *deployWatch {
	w := &deployWatch{deployment: d, daemon: daemon, plan: plan, failures: newFailures(d.docker), deadline: deadline}
	for _, s := range plan.Services {
		w.services = append(w.services, &watched{Service: progress.Service{Name: s.Name, Outcome: progress.Outcome{Result: satl.ResultSkipped}}, planned: s})
	}
	return w
}

// named returns a service of the plan.
func (w *deployWatch) named(name string) *watched {
	return w.services[slices.IndexFunc(w.services, func(s *watched) bool { return s.Name == name })]
}

// await waits until each of the services has a result, and reports whether all have succeeded.
func (w *deployWatch) await(ctx context.Context, services []*watched) bool {
	out := &bars{out: w.docker.Out()}
	defer out.Close()
	answered := time.Now()
	// A service that serves is left alone while others are pending, and checked again at the end. That last
	// poll also gets the cause of a failure that came between the status and the tasks of the one before.
	for all := false; ; {
		news, err := w.poll(ctx, all)
		if ctx.Err() != nil {
			return false
		}
		if err == nil {
			answered = time.Now()
		} else if w.outage == nil {
			news += "WARNING: cannot read the state of the services, and will retry: " + printable(errorText(err)) + "\n"
		}
		w.outage = err
		if w.show(out); news != "" {
			out.interrupt(w.docker.Err(), news)
		}
		// An atomic deploy is lost with its first failure, and must not spread further.
		lost := w.flags.atomic && slices.ContainsFunc(w.services, func(s *watched) bool { return s.Result == satl.ResultFailed })
		waiting := !lost && slices.ContainsFunc(services, (*watched).Pending)
		switch {
		case !waiting && all && err == nil:
			return !lost && !slices.ContainsFunc(services, func(s *watched) bool { return !s.Result.Succeeded() })
		case !w.deadline.IsZero() && time.Now().After(w.deadline) && (waiting || all), time.Since(answered) > outageLimit:
			for _, s := range w.services {
				if s.Pending() {
					s.Result = satl.ResultTimedOut
				}
			}
			return false
		case waiting || err != nil:
			loop.Sleep(ctx, failurePoll)
		}
		all = !waiting
	}
}

// poll renews the outcomes of the pending services, and with all also of those that have succeeded. It returns
// the causes of failures that are new.
func (w *deployWatch) poll(ctx context.Context, all bool) (news string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	current, err := w.daemon.ServiceList(ctx, swarm.ServiceListOptions{Filters: deploy.Filter(w.stack.Name)})
	if err != nil {
		return "", err
	}
	var due []*watched
	var ids []string
	for _, s := range w.services {
		i := slices.IndexFunc(current, func(c swarm.Service) bool { return c.ID == s.planned.ID })
		switch {
		case s.Result == satl.ResultSkipped:
		case i < 0:
			s.Outcome = progress.Outcome{Result: satl.ResultFailed, Text: "it was removed", Whole: true}
		case s.Pending(), all && s.Result.Succeeded():
			s.Seen = progress.Sight{Before: s.planned.Before, Service: current[i], ToEnd: s.planned.OneOff}
			due = append(due, s)
			fallthrough
		default:
			ids = append(ids, s.planned.ID)
		}
	}
	if len(ids) == 0 {
		return "", nil
	}
	status, err := fetchStatus(ctx, w.docker, statusTimeout, ids)
	if err != nil && !errdefs.IsNotImplemented(err) {
		return "", err
	}
	read := time.Now()
	for _, s := range due {
		s.Seen.Waited = read.Sub(s.written)
		if i := slices.IndexFunc(status.Services, func(d satl.Diagnosis) bool { return d.ID == s.planned.ID }); i >= 0 {
			s.Seen.Diagnosis, s.Seen.Now = &status.Services[i], status.At
		}
		if err := w.judge(ctx, s); err != nil {
			return "", err
		}
	}
	news = w.failures.newsOf(ctx, status)
	for _, s := range w.services {
		s.Problem = cmp.Or(w.failures.problems[s.planned.ID], s.Problem)
		for _, other := range s.planned.After {
			s.FailBlocked(&w.named(other.Name).Service)
		}
		if s.Whole {
			s.Problem = nil
		}
	}
	return news, nil
}

// judge renews the outcome of a service.
func (w *deployWatch) judge(ctx context.Context, s *watched) (err error) {
	service := s.Seen.Service
	if service.Version != s.version && !s.Seen.RolledBack() {
		// An update does not return its version, and scaling raises it too. So compare the specs to detect another deploy.
		preview, err := w.plan.Preview(ctx, s.planned)
		old := errdefs.IsNotImplemented(err)
		switch {
		case err != nil && !old && !errdefs.IsInvalidArgument(err):
			return err
		case old && s.version.Index != 0, preview.Restarts && len(preview.Changes) > 0:
			if w.rollbackHasBegun(ctx, s) {
				return nil
			}
			s.Outcome = progress.Outcome{Result: satl.ResultFailed, Text: "another update has replaced this one", Whole: true}
			return nil
		}
		s.version = service.Version
	}
	before := s.Outcome
	err = s.Judge(func(upToDate bool) ([]swarm.Task, error) {
		if upToDate {
			return currentTasks(ctx, w.daemon, s.planned.ID)
		}
		return w.daemon.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.planned.ID))})
	})
	if s.Raw && w.rollbackHasBegun(ctx, s) {
		s.Outcome = progress.Outcome{Result: satl.ResultPending, Text: before.Text}
	}
	return err
}

// rollbackHasBegun reports whether a rollback has overtaken a poll. The next poll then handles it.
func (w *deployWatch) rollbackHasBegun(ctx context.Context, s *watched) bool {
	now, _, err := w.daemon.ServiceInspectWithRaw(ctx, s.planned.ID, swarm.ServiceInspectOptions{})
	begun := err == nil && progress.Sight{Before: s.planned.Before, Service: now}.RolledBack()
	if begun {
		s.Result = satl.ResultPending
	}
	return begun
}

// show prints the states that have changed. On a terminal, each service has one line that is overwritten.
func (w *deployWatch) show(out *bars) {
	for _, s := range w.services {
		text := s.Text
		if !s.Pending() {
			text = string(s.Result) + ": " + text
		}
		if w.quiet || s.Text == "" || text == s.shown {
			continue
		}
		s.shown = text
		line := page{screen: screenOf(w.docker.Out())}
		line.addAtMost(1, s.Name+": ", text)
		if !w.docker.Out().IsTerminal() {
			out.interrupt(w.docker.Out(), line.String())
			continue
		}
		message, _ := json.Marshal(progressMessage{ID: s.Name, Status: strings.TrimPrefix(line.lines[0], s.Name+": ")}) // it has only strings
		_, _ = out.Write(message)                                                                                       // the summary follows all the same
	}
}

// summarize prints a line for each service, with the causes of failures, and returns an error unless all have succeeded.
func (w *deployWatch) summarize(ctx context.Context) error {
	summary, width := page{screen: screenOf(w.docker.Out())}, 0
	for _, s := range w.services {
		width = max(width, len(s.Name))
	}
	var bad []string
	late := false
	for _, s := range w.services {
		summary.add(fmt.Sprintf("%-*s  %-9s  ", width, s.Name, s.Result), w.details(ctx, s))
		if s.Result != satl.ResultFailed && s.Result != satl.ResultTimedOut {
			continue
		}
		bad, late = append(bad, s.Name), late || s.Result == satl.ResultTimedOut
		if p := s.Problem; p != nil && p.Job == "" { // a job has a line of its own
			for _, e := range p.Evidence {
				summary.add("  seen: ", e)
			}
			for _, line := range p.Console {
				summary.add("  log:  ", line)
			}
			if p.Advice != "" {
				summary.add("  try:  ", p.Advice)
			}
		}
	}
	if len(summary.lines) > 0 {
		fmt.Fprint(w.docker.Out(), "\n", summary.String())
	}
	switch names := strings.Join(bad, " "); {
	case w.outage != nil:
		return fmt.Errorf("the outcome of the deploy is unknown: %w", w.outage)
	case late && w.flags.atomic:
		return fmt.Errorf("the deploy has not succeeded within %s: %s", &w.flags.timeout, names)
	case late:
		return fmt.Errorf("the deploy has not succeeded within %s; it continues in the background, see: satl status %s", &w.flags.timeout, names)
	case len(bad) > 0:
		return fmt.Errorf("the deploy has failed, see: satl status %s", names)
	}
	return nil
}

// details returns the rest of a service's line in the summary.
func (w *deployWatch) details(ctx context.Context, s *watched) string {
	message := progress.UpdateOf(&s.Seen.Service).Message
	switch {
	case s.Result == satl.ResultSkipped:
		return "not deployed: it comes after a service that has not completed"
	case s.Result == satl.ResultPending:
		return s.Text
	case s.Result == satl.ResultFailed && s.Problem != nil && (s.Raw || s.Problem.Kind == satl.RolloutPaused):
		return s.Problem.Cause
	case !s.Result.Succeeded() && s.Problem != nil:
		return s.Text + ": " + s.Problem.Cause
	case s.Result == satl.ResultFailed && s.Seen.Service.UpdateStatus != nil && strings.Contains(message, s.Text):
		return message
	case !s.Result.Succeeded():
		return s.Text
	}
	text := s.Text
	if w.outage == nil {
		revisions, _ := w.daemon.Revisions(ctx, s.planned.ID) // an older daemon has none
		if i := slices.IndexFunc(revisions, func(r satl.Revision) bool { return r.Current }); i >= 0 {
			text = fmt.Sprintf("revision %d, %s", revisions[i].Number, text)
		}
	}
	if s.Result != satl.ResultHolding && s.planned.Before != nil && s.planned.Before.Version == s.Seen.Service.Version {
		text += ", unchanged"
	}
	return text
}
