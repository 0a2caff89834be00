// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/output"
)

// StackRollback is one rollback of a stack.
type StackRollback struct {
	Docker  command.Cli
	Stack   string
	Detach  bool
	Timeout timeLimit
}

// Run starts the rollback, and waits for it unless Detach is set.
func (b StackRollback) Run(ctx context.Context, in satl.RollbackStack) error {
	in.KeepAdded, in.Finish = !b.Detach, true
	begun, err := b.send(ctx, in)
	if err != nil {
		return err
	}
	for _, warning := range begun.Warnings {
		output.PrintLine(b.Docker.Err(), "WARNING: %s", warning)
	}
	if b.Detach {
		output.PrintLine(b.Docker.Out(), "Stack %s returns to release %s in the background", b.Stack, fmt.Sprint(begun.Returns))
	} else if err := b.finish(ctx, begun); err != nil {
		return err
	}
	if in.Release == 0 && len(begun.Restored)+len(begun.Removed)+len(begun.Kept) == 0 {
		output.PrintLine(b.Docker.Err(), "No service had to change, so release %s only records the return to release %s. To go further back, add --to with a release from 'satl stack versions %s'.",
			fmt.Sprint(begun.Release), fmt.Sprint(begun.Returns), b.Stack)
	}
	return nil
}

// watch follows the rollback with which the leader undoes a deploy.
func (b StackRollback) watch(ctx context.Context, id string) error {
	status, err := b.status(ctx, id)
	if err != nil {
		return fmt.Errorf("the outcome of the rollback is unknown: %w", err)
	}
	begun := satl.StackRolledBack{Returns: status.Returns}
	begun.Deploy, begun.Release, begun.IDs = id, status.Release, map[string]string{}
	for _, s := range status.Services {
		if s.Remove {
			begun.Kept = append(begun.Kept, s.Name)
		} else {
			begun.Restored, begun.IDs[s.Name] = append(begun.Restored, s.Name), s.ID
		}
	}
	b.announce(nil, begun.Restored)
	for _, note := range status.Notes {
		output.PrintLine(b.Docker.Err(), "WARNING: %s", note)
	}
	return b.finish(ctx, begun)
}

// finish waits until the stack is back.
func (b StackRollback) finish(ctx context.Context, begun satl.StackRolledBack) error {
	var deadline time.Time
	if b.Timeout > 0 {
		deadline = time.Now().Add(time.Duration(b.Timeout))
	}
	routing := converge.NewRouting(b.Docker)
	err := b.await(ctx, begun, routing)
	if ctx.Err() != nil {
		output.PrintLine(b.Docker.Err(), "The rollback continues in the background. See: satl status %s", b.Stack)
	}
	if err != nil {
		return err
	}
	b.announce(begun.Kept, nil)
	obstacles, err := routing.Await(ctx, begun.Restored, deadline)
	if err := cmp.Or(err, converge.Unrouted(obstacles)); err != nil {
		return err
	}
	if begun.Returns == 0 {
		output.PrintLine(b.Docker.Out(), "The services of this deploy are back at their earlier revisions")
	} else {
		output.PrintLine(b.Docker.Out(), "Stack %s is back at release %s", b.Stack, fmt.Sprint(begun.Returns))
	}
	return nil
}

func (b StackRollback) status(ctx context.Context, id string) (satl.DeployStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	return NewDaemon(b.Docker).Deploy(ctx, b.Stack, id)
}

func (b StackRollback) send(ctx context.Context, in satl.RollbackStack) (out satl.StackRolledBack, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, converge.OutageLimit, errors.New("the outcome of the rollback is unknown: satld has not answered in time"))
	defer cancel()
	err = apiclient.Call(ctx, b.Docker, http.MethodPost, apiclient.ObjectPath("stacks", b.Stack, "/rollback"), in, &out)
	b.announce(out.Removed, out.Restored)
	return out, err
}

func (b StackRollback) announce(removed, restored []string) {
	for _, name := range removed {
		output.PrintLine(b.Docker.Out(), "Removing service %s", name)
	}
	for _, name := range restored {
		output.PrintLine(b.Docker.Out(), "Rolling back service %s", name)
	}
}

// await waits until the release of a rollback has completed, and meanwhile prints how far its services are, and why tasks fail.
func (b StackRollback) await(ctx context.Context, begun satl.StackRolledBack, routing *converge.Routing) error {
	var restored []string
	for _, name := range begun.Restored {
		if id := begun.IDs[name]; id != "" { // else it is created later
			restored = append(restored, id)
		}
	}
	polls, causes := converge.NewPolls(), converge.NewFailures(b.Docker)
	board := converge.NewBoard(b.Docker, causes, false, "the rollback")
	defer causes.PrintHeld()
	defer board.Keep()
	for start := time.Now(); ; {
		current, err := b.current(ctx, begun)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if len(restored) > 0 {
			b.show(ctx, board, causes, restored)
			routing.Explain(ctx, board, restored)
		}
		switch {
		case errdefs.IsNotFound(err):
			return err
		case errdefs.IsConflict(err):
			return fmt.Errorf("the rollback has not succeeded: %w", err)
		case current.Number < begun.Release: // no answer, or an outdated one
		case current.Number > begun.Release:
			return fmt.Errorf("release %d has replaced the rollback, see: satl stack versions %s", current.Number, b.Stack)
		case current.Outcome == satl.OutcomeFailed:
			return fmt.Errorf("the rollback has not succeeded: %s, see: satl status %s", current.Reason, b.Stack)
		case current.Outcome == satl.OutcomeCompleted:
			return nil
		}
		if board.Warn(polls.Note(err)); polls.Lost() {
			return fmt.Errorf("the outcome of the rollback is unknown: %w", err)
		}
		if b.Timeout > 0 && time.Since(start) > time.Duration(b.Timeout) {
			return fmt.Errorf("the rollback has not completed within %s; it continues in the background, wait for it with: satl stack rollback %s", &b.Timeout, b.Stack)
		}
		polls.Pause(ctx)
	}
}

// show prints the progress of the restored services. It decides nothing: the leader judges the release.
func (b StackRollback) show(ctx context.Context, board *converge.Board, causes *converge.Failures, ids []string) {
	status, err := apiclient.FetchStatus(ctx, b.Docker, apiclient.WatchTimeout, ids)
	if err != nil { // the wait itself reports a daemon that is gone
		return
	}
	news := causes.News(ctx, status)
	slices.SortFunc(status.Services, func(a, b satl.Diagnosis) int { return slices.Index(ids, a.ID) - slices.Index(ids, b.ID) })
	for _, d := range status.Services {
		board.ShowRestored(&d, status.At)
	}
	board.Report(news)
}

// current returns the current release, or none while the leader has more to write.
func (b StackRollback) current(ctx context.Context, begun satl.StackRolledBack) (satl.Release, error) {
	status, err := b.status(ctx, begun.Deploy)
	if err != nil || status.State == satl.DeployRunning {
		return satl.Release{}, err
	}
	if status.State == satl.DeploySuperseded {
		return satl.Release{}, errdefs.ErrConflict.WithMessage(status.Reason)
	}
	ctx, cancel := context.WithTimeout(ctx, apiclient.StatusTimeout)
	defer cancel()
	releases, err := NewDaemon(b.Docker).Releases(ctx, b.Stack)
	if len(releases) == 0 {
		return satl.Release{}, err
	}
	return releases[len(releases)-1], err
}
