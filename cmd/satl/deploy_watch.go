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
	"satld/internal/rolloutstate"
)

// outageLimit is how long a deploy waits for a daemon that does not answer. That covers a restart or an election.
const outageLimit = time.Minute

// watched is a service that a deploy waits for.
type watched struct {
	*deploy.Service
	outcome
	toEnd bool // a later stage waits until it has completed

	seen        sight
	version     swarm.Version // the last one that is known to have the deploy's spec
	written     time.Time
	steadySince time.Time
	problem     *satl.Problem // the last one
	shown       string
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
		w.services = append(w.services, &watched{Service: s})
	}
	return w
}

func isPending(s *watched) bool { return s.result == pending }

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
		lost := w.flags.atomic && slices.ContainsFunc(w.services, func(s *watched) bool { return s.result == broken })
		waiting := !lost && slices.ContainsFunc(services, isPending)
		switch {
		case !waiting && all && err == nil:
			return !lost && !slices.ContainsFunc(services, func(s *watched) bool { return !s.result.succeeded() })
		case !w.deadline.IsZero() && time.Now().After(w.deadline) && (waiting || all), time.Since(answered) > outageLimit:
			for _, s := range w.services {
				if isPending(s) {
					s.result = timedOut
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
		i := slices.IndexFunc(current, func(c swarm.Service) bool { return c.ID == s.ID })
		switch {
		case s.result == skipped:
		case i < 0:
			s.outcome = outcome{result: broken, text: "it was removed", whole: true}
		case isPending(s), all && s.result.succeeded():
			s.seen = sight{before: s.Before, service: current[i], toEnd: s.toEnd}
			due = append(due, s)
			fallthrough
		default:
			ids = append(ids, s.ID)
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
		s.seen.waited = read.Sub(s.written)
		if i := slices.IndexFunc(status.Services, func(d satl.Diagnosis) bool { return d.ID == s.ID }); i >= 0 {
			s.seen.diagnosis, s.seen.now = &status.Services[i], status.At
		}
		if err := w.judge(ctx, s); err != nil {
			return "", err
		}
	}
	news = w.failures.newsOf(ctx, status)
	for _, s := range w.services {
		s.problem = cmp.Or(w.failures.problems[s.ID], s.problem)
		if w.failBlocked(s); s.whole {
			s.problem = nil
		}
	}
	return news, nil
}

// judge renews the outcome of a service.
func (w *deployWatch) judge(ctx context.Context, s *watched) (err error) {
	service, state := s.seen.service, updateOf(&s.seen.service).State
	if service.Version != s.version && !s.seen.rolledBack() {
		// An update does not return its version, and scaling raises it too. So compare the specs to detect another deploy.
		preview, err := w.plan.Preview(ctx, s.Service)
		old := errdefs.IsNotImplemented(err)
		switch {
		case err != nil && !old && !errdefs.IsInvalidArgument(err):
			return err
		case old && s.version.Index != 0, preview.Restarts && len(preview.Changes) > 0:
			if w.rollbackHasBegun(ctx, s) {
				return nil
			}
			s.outcome = outcome{result: broken, text: "another update has replaced this one", whole: true}
			return nil
		}
		s.version = service.Version
	}
	if service.JobStatus != nil || state == swarm.UpdateStateRollbackCompleted { // the daemon may refuse to list their current tasks
		s.seen.tasks, err = w.daemon.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
	} else {
		s.seen.tasks, err = currentTasks(ctx, w.daemon, s.ID)
	}
	switch {
	case errdefs.IsConflict(err) && (state == swarm.UpdateStateRollbackStarted || w.rollbackHasBegun(ctx, s)):
		return nil
	case errdefs.IsConflict(err): // it will never converge
		s.outcome = outcome{result: broken, text: strings.TrimPrefix(err.Error(), "Error response from daemon: "), raw: true}
		return nil
	case err != nil:
		return err
	}
	if s.steady {
		s.seen.steadyFor = time.Since(s.steadySince)
	} else {
		s.steadySince = time.Now()
	}
	s.outcome = s.seen.judge()
	return nil
}

// rollbackHasBegun reports whether a rollback has overtaken a poll. The next poll then handles it.
func (w *deployWatch) rollbackHasBegun(ctx context.Context, s *watched) bool {
	now, _, err := w.daemon.ServiceInspectWithRaw(ctx, s.ID, swarm.ServiceInspectOptions{})
	begun := err == nil && sight{before: s.Before, service: now}.rolledBack()
	if begun {
		s.result = pending
	}
	return begun
}

// failBlocked ends the wait for a service that only waits for a failed one, and for a job that is retried
// without end although it has paused an update.
func (w *deployWatch) failBlocked(s *watched) {
	for _, other := range w.services {
		if !slices.Contains(s.After, other.Service) {
			continue
		}
		d, job := s.seen.diagnosis, other.seen.service.JobStatus != nil
		retried := restartCondition(other.seen.service) != swarm.RestartPolicyConditionNone // or else it is about to give up
		switch dead := job || other.seen.diagnosis != nil && other.seen.diagnosis.Serving == 0; {
		case isPending(s) && other.result == broken && dead && d != nil && d.Problem != nil && d.Problem.Kind == satl.Waiting && d.Serving == 0:
			s.outcome = outcome{result: broken, text: "it waits for " + other.Name, whole: true}
		case isPending(other) && job && retried && other.problem != nil && s.result == broken && phaseOf(&s.seen.service) == rolloutstate.PausedByJob:
			other.outcome = outcome{result: broken, text: "it keeps failing"}
		}
	}
}

// show prints the states that have changed. On a terminal, each service has one line that is overwritten.
func (w *deployWatch) show(out *bars) {
	for _, s := range w.services {
		text := s.text
		if !isPending(s) {
			text = s.result.String() + ": " + text
		}
		if w.quiet || s.text == "" || text == s.shown {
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
		summary.add(fmt.Sprintf("%-*s  %-9s  ", width, s.Name, s.result), w.details(ctx, s))
		if s.result != broken && s.result != timedOut {
			continue
		}
		bad, late = append(bad, s.Name), late || s.result == timedOut
		if p := s.problem; p != nil && p.Job == "" { // a job has a line of its own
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
	message := updateOf(&s.seen.service).Message
	switch {
	case s.result == skipped:
		return "not deployed: it comes after a service that has not completed"
	case s.result == pending:
		return s.text
	case s.result == broken && s.problem != nil && (s.raw || s.problem.Kind == satl.RolloutPaused):
		return s.problem.Cause
	case !s.result.succeeded() && s.problem != nil:
		return s.text + ": " + s.problem.Cause
	case s.result == broken && s.seen.service.UpdateStatus != nil && strings.Contains(message, s.text):
		return message
	case !s.result.succeeded():
		return s.text
	}
	text := s.text
	if w.outage == nil {
		revisions, _ := w.daemon.Revisions(ctx, s.ID) // an older daemon has none
		if i := slices.IndexFunc(revisions, func(r satl.Revision) bool { return r.Current }); i >= 0 {
			text = fmt.Sprintf("revision %d, %s", revisions[i].Number, text)
		}
	}
	if s.result != holding && s.Before != nil && s.Before.Version == s.seen.service.Version {
		text += ", unchanged"
	}
	return text
}
