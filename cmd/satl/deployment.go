// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

// deployFlags are the flags that `stack deploy` and `compose up` share.
type deployFlags struct {
	cmd     *cobra.Command
	dryRun  bool
	timeout timeLimit
}

func addDeployFlags(cmd *cobra.Command) *deployFlags {
	f := &deployFlags{cmd: cmd}
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "Print what would change and which services would restart, and change nothing")
	cmd.Flags().Var(&f.timeout, "wait-timeout", "Wait for the services, for at most this time (0s: no limit). The rollouts continue after that")
	return f
}

func (f *deployFlags) hasTimeout() bool { return f.cmd.Flags().Changed("wait-timeout") }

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

// deployment is one run of `stack deploy` or `compose up`.
type deployment struct {
	docker      command.Cli
	flags       *deployFlags
	stack       deploy.Stack
	stages      []compose.Stage // nil for one with all services
	wait, quiet bool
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
	var deadline time.Time
	if d.flags.timeout > 0 { // it ends only the wait, so that a short one leaves no half of a stack
		deadline = time.Now().Add(time.Duration(d.flags.timeout))
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, deadline.Add(outageLimit), errors.New("the outcome of the deploy is unknown: satld has not answered in time"))
		defer cancel()
	}
	defer func() { err = cmp.Or(context.Cause(ctx), err) }() // a deploy that a signal has ended is no success
	daemon := newDeployDaemon(d.docker)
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
	complete, err := d.writeServices(ctx, plan, w)
	if err != nil {
		return err
	}
	if complete && d.wait {
		w.await(ctx, w.services)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if w.outage == nil {
		plan.RemoveUnused(ctx)
	}
	if complete && !d.wait {
		return nil
	}
	return w.summarize(ctx)
}

// writeServices writes the services stage by stage. complete is false if a stage's precondition has failed.
func (d deployment) writeServices(ctx context.Context, plan *deploy.Plan, w *deployWatch) (complete bool, _ error) {
	if d.stages == nil {
		d.stages = []compose.Stage{{Services: d.stack.File.Services}}
	}
	short := func(s *watched) string { return strings.TrimPrefix(s.Name, d.stack.Name+"_") }
	for _, stage := range d.stages {
		var first []*watched
		for _, s := range w.services {
			if slices.Contains(stage.After, short(s)) {
				s.toEnd, first = true, append(first, s)
			}
		}
		if len(first) > 0 && !w.await(ctx, first) {
			return false, nil
		}
		for _, s := range w.services {
			if slices.ContainsFunc(stage.Services, func(c composetypes.ServiceConfig) bool { return c.Name == short(s) }) {
				s.written = time.Now()
				if err := plan.Write(ctx, s.Service); err != nil {
					return false, err
				}
				s.outcome = outcome{result: pending}
			}
		}
	}
	return true, nil
}
