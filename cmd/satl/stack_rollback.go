// SPDX-License-Identifier: BSD-2-Clause

package main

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
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/model/progress"
	"satld/internal/util/loop"
)

// newStackRollback returns `rollback` for a stack or project.
func newStackRollback(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "rollback [OPTIONS]", Short: "Return all services to an earlier release, without running a job"}
	back := stackRollback{docker: docker}
	to := cmd.Flags().Uint64("to", 0, "Return to this release (default: the last earlier one that completed)")
	cmd.Flags().BoolVarP(&back.detach, "detach", "d", false, "Do not wait for the services")
	cmd.Flags().Var(&back.timeout, "wait-timeout", "Wait for at most this time (0s: no limit). The rollouts continue after that")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed("to") && *to == 0 {
			return errors.New("invalid option 0 for flag --to: releases are numbered from 1")
		}
		if back.detach && cmd.Flags().Changed("wait-timeout") {
			return errors.New("--wait-timeout cannot be combined with --detach")
		}
		back.stack = args[0]
		err := back.run(cmd.Context(), satl.RollbackStack{Release: *to})
		return cmp.Or(context.Cause(cmd.Context()), err)
	}
	return cmd
}

// stackRollback is one rollback of a stack.
type stackRollback struct {
	docker  command.Cli
	stack   string
	detach  bool
	timeout timeLimit
}

func (b stackRollback) run(ctx context.Context, in satl.RollbackStack) error {
	in.KeepAdded, in.Finish = !b.detach, true
	begun, err := b.send(ctx, in)
	if err != nil {
		return err
	}
	for _, warning := range begun.Warnings {
		printLine(b.docker.Err(), "WARNING: %s", warning)
	}
	if b.detach {
		printLine(b.docker.Out(), "Stack %s returns to release %s in the background", b.stack, fmt.Sprint(begun.Returns))
		return nil
	}
	return b.finish(ctx, begun)
}

// watch follows the rollback with which the leader undoes a deploy.
func (b stackRollback) watch(ctx context.Context, id string) error {
	status, err := b.status(ctx, id)
	if err != nil {
		return fmt.Errorf("the outcome of the rollback is unknown: %w", err)
	}
	begun := satl.StackRolledBack{Returns: status.Returns, Finishes: true}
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
		printLine(b.docker.Err(), "WARNING: %s", note)
	}
	return b.finish(ctx, begun)
}

// finish waits until the stack is back.
func (b stackRollback) finish(ctx context.Context, begun satl.StackRolledBack) error {
	err := b.await(ctx, begun)
	if begun.Finishes && ctx.Err() != nil {
		printLine(b.docker.Err(), "The rollback continues in the background. See: satl status %s", b.stack)
	}
	if err != nil {
		return err
	}
	if begun.Finishes {
		b.announce(begun.Kept, nil)
	} else if len(begun.Kept) > 0 { // a leader before satld 0.6.0 leaves these to the client
		if err := b.awaitDrained(ctx); err != nil {
			return err
		}
		if _, err := b.send(ctx, satl.RollbackStack{Release: begun.Returns, After: begun.Deploy}); err != nil {
			return err
		}
	}
	if begun.Returns == 0 {
		printLine(b.docker.Out(), "The services of this deploy are back at their earlier revisions")
	} else {
		printLine(b.docker.Out(), "Stack %s is back at release %s", b.stack, fmt.Sprint(begun.Returns))
	}
	return nil
}

func (b stackRollback) status(ctx context.Context, id string) (satl.DeployStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	return newDeployDaemon(b.docker).Deploy(ctx, b.stack, id)
}

func (b stackRollback) send(ctx context.Context, in satl.RollbackStack) (out satl.StackRolledBack, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, outageLimit, errors.New("the outcome of the rollback is unknown: satld has not answered in time"))
	defer cancel()
	err = call(ctx, b.docker, http.MethodPost, objectPath("stacks", b.stack, "/rollback"), in, &out)
	b.announce(out.Removed, out.Restored)
	return out, err
}

func (b stackRollback) announce(removed, restored []string) {
	for _, name := range removed {
		printLine(b.docker.Out(), "Removing service %s", name)
	}
	for _, name := range restored {
		printLine(b.docker.Out(), "Rolling back service %s", name)
	}
}

// await waits until the release of a rollback has completed, and meanwhile prints why its tasks fail.
func (b stackRollback) await(ctx context.Context, begun satl.StackRolledBack) error {
	var restored []changed
	for _, name := range begun.Restored {
		if id := begun.IDs[name]; id != "" { // else it is created later
			restored = append(restored, changed{id: id})
		}
	}
	causes, start, answered := newFailures(b.docker), time.Now(), time.Now()
	for {
		current, err := b.current(ctx, begun)
		if err == nil {
			answered = time.Now()
		}
		if len(restored) > 0 {
			fmt.Fprint(b.docker.Err(), causes.news(ctx, restored))
		}
		switch {
		case errdefs.IsNotFound(err):
			return err
		case err != nil && time.Since(answered) > outageLimit:
			return fmt.Errorf("the outcome of the rollback is unknown: %w", err)
		case errdefs.IsConflict(err):
			return fmt.Errorf("the rollback has not succeeded: %w", err)
		case current.Number < begun.Release: // no answer, or an outdated one
		case current.Number > begun.Release:
			return fmt.Errorf("release %d has replaced the rollback, see: satl stack versions %s", current.Number, b.stack)
		case current.Outcome == satl.OutcomeFailed:
			return fmt.Errorf("the rollback has not succeeded: %s, see: satl status %s", current.Reason, b.stack)
		case current.Outcome == satl.OutcomeCompleted:
			return nil
		}
		if b.timeout > 0 && time.Since(start) > time.Duration(b.timeout) {
			return fmt.Errorf("the rollback has not completed within %s; it continues in the background, wait for it with: satl stack rollback %s", &b.timeout, b.stack)
		}
		if !loop.Sleep(ctx, failurePoll) {
			return ctx.Err()
		}
	}
}

// current returns the current release, or none while the leader has more to write.
func (b stackRollback) current(ctx context.Context, begun satl.StackRolledBack) (satl.Release, error) {
	if begun.Finishes {
		status, err := b.status(ctx, begun.Deploy)
		if err != nil || status.State == satl.DeployRunning {
			return satl.Release{}, err
		}
		if status.State == satl.DeploySuperseded {
			return satl.Release{}, errdefs.ErrConflict.WithMessage(status.Reason)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	releases, err := newDeployDaemon(b.docker).Releases(ctx, b.stack)
	if len(releases) == 0 {
		return satl.Release{}, err
	}
	return releases[len(releases)-1], err
}

// awaitDrained waits until the replaced tasks have finished their requests.
func (b stackRollback) awaitDrained(ctx context.Context) error {
	stopping := func(t swarm.Task) bool { return t.DesiredState == swarm.TaskStateShutdown && mayRun(t) }
	for start := time.Now(); time.Since(start) < progress.DrainLimit; {
		tasks, err := b.docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: deploy.Filter(b.stack)})
		if err != nil || !slices.ContainsFunc(tasks, stopping) {
			return err
		}
		if !loop.Sleep(ctx, removalPoll) {
			return ctx.Err()
		}
	}
	return nil
}
