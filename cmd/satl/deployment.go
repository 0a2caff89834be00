// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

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
	stages      []compose.Stage // for a leader that cannot carry out a deploy; nil for one with all services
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

func (d deployment) run(ctx context.Context) error {
	if d.flags.atomic && !d.flags.hasTimeout() {
		d.flags.timeout = timeLimit(atomicTimeout)
	}
	d.stack.Atomic = d.flags.atomic
	for i := range d.stack.File.Services {
		addPreset(&d.stack.File.Services[i], d.flags.preset.text)
	}
	d.stack.Login, d.stack.DryRun = savedLogin(d.docker), d.flags.dryRun
	if isSet(d.flags.cmd, "with-registry-auth") {
		d.stack.Auth = d.stack.Login
	}
	w := newDeployWatch(d)
	limited, cancel := w.limit(ctx)
	defer cancel()
	plan, err := d.prepare(limited, w.daemon)
	if err != nil || d.flags.dryRun {
		return cmp.Or(context.Cause(limited), err)
	}
	err = w.carryOut(limited, plan, plan.RemoveUnused)
	unknown := limited.Err() != nil || w.outage != nil
	if err == nil || unknown {
		return err
	}
	err = w.fail(ctx, err) // a rollback has a time limit of its own
	return cmp.Or(context.Cause(ctx), err)
}

// prepare does all that comes before the first service is written.
func (d deployment) prepare(ctx context.Context, daemon deploy.Daemon) (*deploy.Plan, error) {
	plan, err := deploy.NewPlan(ctx, daemon, d.stack)
	if err != nil {
		return nil, fmt.Errorf("nothing was deployed: %w", err)
	}
	if d.flags.dryRun {
		return plan, plan.Describe(ctx)
	}
	if err := plan.Prepare(ctx); err != nil {
		return nil, err
	}
	return plan, plan.Announce(ctx)
}
