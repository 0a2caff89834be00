// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/progress"
	"satld/internal/model/rolloutstate"
)

// waiter waits for the services that one of the `service` commands has changed.
type waiter struct {
	docker   command.Cli
	services []*changed
	failures *Failures
	routing  *Routing
	timeout  time.Duration // 0 without a limit
	quiet    bool
	restores bool // the command is a rollback
}

// await polls until each service has a result, or ctx is done. It returns an error if the daemon is lost.
func (w waiter) await(ctx context.Context) error {
	board, polls := NewBoard(w.docker, w.failures, w.quiet, "the operation"), NewPolls()
	defer w.failures.PrintHeld()
	defer board.Keep()
	for {
		news, err := w.poll(ctx)
		if ctx.Err() != nil {
			return nil
		}
		for _, s := range w.services {
			if err == nil || !s.Pending() { // else its timer would begin again
				board.Show(&s.Service)
			}
		}
		board.Report(news)
		board.Warn(polls.Note(err))
		pending := w.ids((*changed).Pending)
		if len(pending) == 0 {
			return nil
		}
		w.routing.Explain(ctx, board, pending)
		if polls.Lost() {
			return fmt.Errorf("the outcome is unknown: %w", err)
		}
		polls.Pause(ctx)
	}
}

// ids returns those of the services that match.
func (w waiter) ids(match func(*changed) bool) (ids []string) {
	for _, s := range w.services {
		if match(s) {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// poll renews the outcomes of the pending services. It returns the causes of failures that are new.
func (w waiter) poll(ctx context.Context) (news string, _ error) {
	var all []*progress.Service
	for _, s := range w.services {
		all = append(all, &s.Service)
		if !s.Pending() {
			continue
		}
		causes, err := w.look(ctx, s)
		if news += causes; errdefs.IsNotFound(err) {
			s.Outcome = progress.Removed()
		} else if err != nil {
			return news, err
		}
	}
	if w.timeout > 0 {
		return news, nil // the user has said how long to wait
	}
	_, err := GiveUp(ctx, w.docker, all)
	return news, err
}

// look renews the outcome of one service.
func (w waiter) look(ctx context.Context, s *changed) (news string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	service, _, err := w.docker.Client().ServiceInspectWithRaw(ctx, s.id, swarm.ServiceInspectOptions{InsertDefaults: true})
	if err != nil {
		return "", err
	}
	status, err := Status(ctx, w.docker, []string{s.id})
	if err != nil {
		return "", err
	}
	s.Seen = progress.SightOf(s.before, service)
	s.Seen.Waited, s.Seen.ToEnd, s.Seen.Restores = time.Since(s.written), startsRun(s.before, service), w.restores
	s.Seen.Diagnose(status)
	if err := Judge(ctx, w.docker.Client(), &s.Service); err != nil {
		return "", err
	}
	news = w.failures.News(ctx, status)
	if s.Result == satl.ResultFailed { // its task may have failed after the status was read
		if later, err := Status(ctx, w.docker, []string{s.id}); err == nil { // else it only lacks its cause
			news += w.failures.News(ctx, later)
		}
	}
	return news, nil
}

// startsRun reports whether an update has started a run of a job. The command waits for that, also if the job has a schedule.
func startsRun(before *swarm.Service, now swarm.Service) bool {
	return before != nil && before.JobStatus != nil && now.JobStatus != nil && now.JobStatus.JobIteration != before.JobStatus.JobIteration
}

// conclude prints the results of the services that have succeeded, and returns an error with those of the others.
// It first waits for the packet filters, until the deadline if that is not zero.
func (w waiter) conclude(ctx context.Context, deadline time.Time) error {
	obstacles, err := w.routing.Await(ctx, w.ids(func(s *changed) bool { return s.Result.Succeeded() }), deadline)
	if err != nil {
		return err
	}
	errs := []error{Unrouted(obstacles)}
	for _, s := range w.services {
		if Concerning(obstacles, s.Seen.Service.Spec.Annotations.Name) != nil {
			continue
		}
		if s.Result.Succeeded() {
			w.announce(s)
			continue
		}
		err := w.failure(s)
		if cause := w.failures.causes[s.id]; cause != "" && !w.failures.OnScreen(s.id, w.failures.Problems[s.id]) {
			err = fmt.Errorf("%w\n%s", err, cause)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// announce says how a service has succeeded. Scripts know the lines on stdout from docker's progress bars.
func (w waiter) announce(s *changed) {
	job := s.Seen.Service.JobStatus != nil
	switch {
	case s.Result == satl.ResultHolding:
		output.PrintLine(w.docker.Err(), "service %s: %s", s.Name, s.Text)
	case s.Result == satl.ResultCompleted && !job:
		output.PrintLine(w.docker.Err(), "satl: %s: every task has completed", s.Name)
	case w.quiet:
	case s.Result == satl.ResultCompleted:
		output.PrintLine(w.docker.Out(), "job complete")
	case s.Result == satl.ResultServing && s.before == nil:
		output.PrintLine(w.docker.Out(), "verify: Service %s converged", s.id)
	case s.Result == satl.ResultServing:
		output.PrintLine(w.docker.Out(), "verify: Service %s converged", s.Name)
	}
}

// failure returns why the wait for a service has ended without success.
func (w waiter) failure(s *changed) error {
	rollout, message := s.Seen.Rollout(), s.Seen.RolloutMessage()
	switch {
	case s.Pending():
		return fmt.Errorf("service not converged within %s; the operation continues in the background, see: satl status %s", w.timeout, s.Name)
	case s.Whole:
		return fmt.Errorf("service %s: %s", s.Name, s.Text)
	case s.Seen.RolledBack() && !rollout.Paused():
		return fmt.Errorf("service %s was rolled back: %s", s.Name, output.Printable(message))
	case rollout.Paused(), rollout.Phase == rolloutstate.AwaitingPromotion:
		return fmt.Errorf("service %s: %s", s.Name, output.Printable(cmp.Or(message, s.Text)))
	}
	return fmt.Errorf("service %s does not converge: %s; it stays deployed, see: satl status %[1]s", s.Name, output.Printable(s.Text))
}
