// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/progress"
)

// labelSchedule is the service label of a cron job.
const labelSchedule = "satl.schedule"

// deployFlags are the flags that `stack deploy` and `compose up` share.
type deployFlags struct {
	cmd     *cobra.Command
	dryRun  bool
	atomic  bool
	timeout timeLimit
	preset  labelValue
}

func addDeployFlags(cmd *cobra.Command) *deployFlags {
	f := &deployFlags{cmd: cmd, preset: labelValue{typ: "production|none"}}
	cmd.Flags().Var(&f.preset, "preset", presetUsage)
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "Print what would change and which services would restart, and change nothing")
	cmd.Flags().Var(&f.timeout, "wait-timeout", "Wait for the services, for at most this time (0s: no limit). The rollouts continue after that")
	cmd.Flags().BoolVar(&f.atomic, "atomic", false, "Wait, and roll all services back if one fails or --wait-timeout (here "+atomicTimeout.String()+" by default) has passed")
	return f
}

func (f *deployFlags) hasTimeout() bool { return f.cmd.Flags().Changed("wait-timeout") }

func (f *deployFlags) resolve() deploy.Resolve {
	return deploy.Resolve(f.cmd.Flag("resolve-image").Value.String())
}

// removeFlag returns the flag with which the command removes services that have left the file.
func (f *deployFlags) removeFlag() string {
	if f.cmd.Flag("prune") != nil {
		return "--prune"
	}
	return "--remove-orphans"
}

// waits reports whether a flag implies waiting for the services.
func (f *deployFlags) waits() bool { return f.atomic || f.hasTimeout() }

// atomicTimeout is the default limit of --atomic. Without one, a new service that keeps crashing would never fail.
const atomicTimeout = 10 * time.Minute

// timeLimit is a flag for a duration. As in Docker Compose, a plain number means seconds.
type timeLimit time.Duration

func (t *timeLimit) Set(text string) error {
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	}
	d, err := time.ParseDuration(text)
	if *t = timeLimit(d); d < 0 {
		return errors.New("must not be negative")
	}
	return err
}

func (t *timeLimit) String() string { return time.Duration(*t).String() }
func (*timeLimit) Type() string     { return "duration" }

// deployment is one run of `stack deploy`, or of `compose up`, `start` or `restart`.
type deployment struct {
	docker      command.Cli
	flags       *deployFlags
	stack       deploy.Stack
	renew       func(service string) bool
	stages      []compose.Stage // nil for one with all services
	wait, quiet bool
	prune       bool   // remove the services that the file no longer has
	rebuild     bool   // also build the images that exist
	otherName   string // see warnOfOtherName
	path        string // of the Compose file
}

func newDeployDaemon(docker command.Cli) deploy.Daemon {
	daemon := deploy.Daemon{APIClient: docker.Client(), Out: docker.Out(), Err: docker.Err()}
	daemon.Call = func(ctx context.Context, method, path string, in, out any) error {
		return call(ctx, docker, method, path, in, out)
	}
	return daemon
}

// ensureCluster makes an inactive node a cluster. A dry run ends there.
func (d deployment) ensureCluster(ctx context.Context) (goOn bool, _ error) {
	if s := d.docker.ServerInfo().SwarmStatus; s == nil || s.NodeState != swarm.LocalNodeStateInactive {
		return true, nil
	}
	if d.flags.dryRun {
		printLine(d.docker.Out(), "Would create a cluster on this node, and all of stack %s", d.stack.Name)
		return false, nil
	}
	if _, err := d.docker.Client().SwarmInit(ctx, swarm.InitRequest{}); err != nil {
		return false, fmt.Errorf("create a cluster for the stack: %w", err)
	}
	return true, nil
}

func (d deployment) run(ctx context.Context) (err error) {
	if d.flags.atomic && !d.flags.hasTimeout() {
		d.flags.timeout = timeLimit(atomicTimeout)
	}
	undoing := ctx // a rollback has a time limit of its own
	var deadline time.Time
	if d.flags.timeout > 0 { // it ends only the wait, so that a short one leaves no half of a stack
		deadline = time.Now().Add(time.Duration(d.flags.timeout))
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, deadline.Add(outageLimit), errors.New("the outcome of the deploy is unknown: satld has not answered in time"))
		defer cancel()
	}
	defer func() { err = cmp.Or(context.Cause(ctx), err) }() // a deploy that a signal has ended is no success
	daemon := newDeployDaemon(d.docker)
	d.stack.Atomic = d.flags.atomic
	for i := range d.stack.File.Services {
		addPreset(&d.stack.File.Services[i], d.flags.preset.text)
	}
	d.stack.Login, d.stack.DryRun = savedLogin(d.docker), d.flags.dryRun
	if isSet(d.flags.cmd, "with-registry-auth") {
		d.stack.Auth = d.stack.Login
	}
	plan, err := deploy.NewPlan(ctx, daemon, d.stack)
	if err != nil {
		return fmt.Errorf("nothing was deployed: %w", err)
	}
	if d.flags.dryRun {
		return plan.Describe(ctx)
	}
	w := newDeployWatch(d, daemon, plan, deadline)
	if err := plan.Prepare(ctx); err != nil {
		return err
	}
	complete, err := d.writeServices(ctx, w, plan.Write)
	if err == nil {
		err = d.finish(ctx, w, complete)
	}
	unknown := ctx.Err() != nil || w.outage != nil
	if err == nil || unknown {
		return err
	}
	ctx = undoing
	return d.fail(ctx, w, err)
}

// finish waits for the written services if that is wanted, and reports their results.
func (d deployment) finish(ctx context.Context, w *deployWatch, complete bool) error {
	if complete && d.wait {
		w.await(ctx, w.services)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if w.outage == nil {
		w.plan.RemoveUnused(ctx)
	}
	if complete && !d.wait {
		return nil
	}
	return w.summarize(ctx)
}

// fail records that the deploy has failed, and with --atomic rolls it back. It returns the cause with what came of that.
func (d deployment) fail(ctx context.Context, w *deployWatch, cause error) error {
	var failed []string
	for _, s := range w.services {
		ownFault, givenUp := s.Result == satl.ResultFailed && !s.Whole, s.Result == satl.ResultTimedOut && d.flags.atomic
		if ownFault || givenUp {
			failed = append(failed, s.Name)
		}
	}
	if len(failed) == 0 && !d.flags.atomic {
		return cause
	}
	limited, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	deployed, err := w.plan.Conclude(limited, failed)
	if !d.flags.atomic {
		if err != nil && !errdefs.IsConflict(err) { // else the release is no longer this deploy's
			return fmt.Errorf("%w\nthe release was not marked as failed: %w", cause, err)
		}
		return cause
	}
	if err != nil {
		return fmt.Errorf("%w\nnothing was rolled back: %w", cause, err)
	}
	if deployed.Deploy == "" {
		return cause // it has failed at its first write
	}
	if deployed.Release == 0 {
		return fmt.Errorf("%w\nnothing was rolled back: the stack has no current release from this deploy", cause)
	}
	fmt.Fprintln(d.docker.Out())
	back := stackRollback{docker: d.docker, stack: d.stack.Name, timeout: d.flags.timeout}
	if err := back.run(ctx, satl.RollbackStack{After: deployed.Deploy}); err != nil {
		return fmt.Errorf("%w\nthe stack is not rolled back: %w", cause, err)
	}
	return fmt.Errorf("%w\nthe stack was rolled back", cause)
}

// writeServices writes the services stage by stage. complete is false if a stage's precondition has failed.
func (d deployment) writeServices(ctx context.Context, w *deployWatch, write func(context.Context, []*deploy.Service) error) (complete bool, _ error) {
	together := d.stages == nil
	if together {
		d.stages = make([]compose.Stage, 1)
	}
	for _, s := range w.services {
		s.planned.OneOff = slices.ContainsFunc(d.stages, func(stage compose.Stage) bool { return slices.Contains(stage.After, s.planned.Key()) })
	}
	for _, stage := range d.stages {
		var first []*watched
		for _, s := range w.services {
			if slices.Contains(stage.After, s.planned.Key()) {
				first = append(first, s)
			}
		}
		if len(first) > 0 && !w.await(ctx, first) {
			return false, nil
		}
		var step []*deploy.Service
		for _, s := range w.services {
			if together || slices.ContainsFunc(stage.Services, func(c composetypes.ServiceConfig) bool { return c.Name == s.planned.Key() }) {
				s.written, s.Outcome = time.Now(), progress.Outcome{Result: satl.ResultPending}
				step = append(step, s.planned)
			}
		}
		if err := write(ctx, step); err != nil {
			return false, err
		}
	}
	return true, nil
}
