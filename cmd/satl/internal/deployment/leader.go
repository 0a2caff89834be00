// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/progress"
)

// carryOut hands a plan to the leader, waits as long as is wanted, and reports the results. tidy runs before that report.
func (w *deployWatch) carryOut(ctx context.Context, plan *deploy.Plan, tidy func(context.Context)) error {
	w.watch(plan)
	err := w.submit(ctx)
	summarize := w.Wait
	switch {
	case err != nil:
	case w.Wait:
		w.await(ctx, (*watched).Pending)
	case w.Stack.Compose:
		summarize = !w.awaitStarts(ctx)
	}
	if ctx.Err() != nil {
		w.sayInterrupted(ctx)
		return context.Cause(ctx)
	}
	if err != nil {
		w.failures.PrintHeld()
		return err
	}
	if w.outage == nil {
		tidy(ctx)
	}
	if summarize {
		err = w.summarize(ctx)
	} else if w.outage == nil {
		w.warnOfFirewalls(ctx)
		w.sayDetached()
	}
	return cmp.Or(context.Cause(ctx), err) // a deploy that a signal has ended is no success
}

// submit begins the deploy.
func (w *deployWatch) submit(ctx context.Context) error {
	var left time.Duration
	if !w.deadline.IsZero() {
		left = max(time.Until(w.deadline), time.Millisecond)
	}
	w.asked = time.Now()
	status, err := w.plan.Submit(ctx, left)
	w.follow(status)
	return err
}

// submitted reports whether the leader has accepted the deploy.
func (w *deployWatch) submitted() bool { return w.status.ID != "" }

// undecided reports whether the leader may yet undo the deploy, whatever the client sees.
func (w *deployWatch) undecided() bool { return w.Flags.Atomic && w.status.State == satl.DeployRunning }

// sayDetached tells a person where to see the result of a deploy whose end the command does not await.
func (w *deployWatch) sayDetached() {
	if w.Stack.Compose && w.Docker.Err().IsTerminal() && slices.ContainsFunc(w.services, (*watched).Pending) {
		output.PrintLine(w.Docker.Err(), "The deploy continues in the background. See: satl status %s", w.Stack.Name)
	}
}

func (w *deployWatch) sayInterrupted(ctx context.Context) {
	if !errors.As(context.Cause(ctx), new(exit.SignalError)) {
		return
	}
	text := "The deploy may be incomplete: repeat it."
	if w.undecided() {
		text = "The deploy continues in the background, and is rolled back if it fails."
	} else if w.submitted() {
		text = "The deploy continues in the background."
	}
	output.PrintLine(w.Docker.Err(), "%s See: satl status %s", text, w.Stack.Name)
}

// askLeader learns how far the leader has come. exists says whether the stack has any service.
func (w *deployWatch) askLeader(ctx context.Context, exists bool) error {
	if w.status.State != satl.DeployRunning {
		return nil
	}
	now := time.Now()
	status, err := w.daemon.Deploy(ctx, w.Stack.Name, w.status.ID)
	if errdefs.IsNotFound(err) && !exists {
		status, err = w.status, nil
		status.State, status.Reason = satl.DeploySuperseded, "the stack was removed"
	}
	if err != nil {
		return err
	}
	w.follow(status)
	w.asked = now
	return nil
}

// follow takes over what the leader has written and concluded.
func (w *deployWatch) follow(status satl.DeployStatus) {
	w.status = status
	for _, it := range status.Services {
		if it.Remove {
			continue
		}
		s := w.named(it.Name)
		if it.Written && s.written.IsZero() {
			s.planned.ID, s.written, s.Outcome = it.ID, w.asked, progress.Outcome{Result: satl.ResultPending}
		}
		switch {
		case it.Result != "":
			s.concluded, s.Problem = true, it.Problem
			s.Outcome = progress.Outcome{Result: it.Result, Text: it.Text, Raw: it.Problem != nil && it.Problem.Cause == it.Text}
		case it.Written:
		case status.State == satl.DeployRunning:
			text := w.waitText(it.Awaits)
			s.Outcome = progress.Outcome{Result: satl.ResultPending, Text: text, Held: text != ""}
		default:
			s.Outcome = progress.Outcome{Result: satl.ResultSkipped, Text: status.Reason}
		}
	}
}

// waitText names the dependencies that have not succeeded yet. It is "" if the leader is about to go on.
func (w *deployWatch) waitText(dependencies []string) string {
	open := slices.DeleteFunc(slices.Clone(dependencies), func(name string) bool {
		return slices.ContainsFunc(w.services, func(s *watched) bool { return s.Name == name && s.Result.Succeeded() })
	})
	if len(open) == 0 {
		return ""
	}
	return "waiting for " + strings.Join(open, ", ")
}

// fail records that the deploy has failed, or with --atomic waits until it is undone. It returns the cause with what came of that.
func (w *deployWatch) fail(ctx context.Context, cause error) error {
	switch {
	case !w.Flags.Atomic:
		if len(w.culprits()) == 0 {
			return cause
		}
		if err := w.conclude(ctx); err != nil && !errdefs.IsConflict(err) { // else the release is no longer this deploy's
			return fmt.Errorf("%w\nthe release was not marked as failed: %w", cause, err)
		}
		return cause
	case !w.submitted():
		return cause
	case w.status.Undo == "" && w.status.State == satl.DeploySuperseded:
		return fmt.Errorf("%w\nnothing was rolled back", cause)
	case w.status.Undo == "":
		return fmt.Errorf("%w\nnothing was rolled back: %s", cause, w.status.Reason)
	}
	fmt.Fprintln(w.Docker.Out())
	back := StackRollback{Docker: w.Docker, Stack: w.Stack.Name, Timeout: w.Flags.timeout}
	if err := back.watch(ctx, w.status.Undo); err != nil {
		return fmt.Errorf("%w\nthe stack is not rolled back: %w", cause, err)
	}
	return fmt.Errorf("%w\nthe stack was rolled back", cause)
}

// culprits returns the services that have failed, as far as only the client knows.
func (w *deployWatch) culprits() (names []string) {
	for _, s := range w.services {
		if s.Result == satl.ResultFailed && !s.Whole && !s.concluded {
			names = append(names, s.Name)
		}
	}
	return names
}

func (w *deployWatch) conclude(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	return w.plan.Conclude(ctx, w.culprits())
}
