// SPDX-License-Identifier: BSD-2-Clause

// Package deployment runs a deploy or a rollback of a stack for a command, and watches it to its end. Package deploy plans
// and makes the writes.
package deployment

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

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/labelflag"
	"satld/cmd/satl/internal/output"
)

// Flags are the flags that `stack deploy` and `compose up` share.
type Flags struct {
	cmd     *cobra.Command
	DryRun  bool
	Atomic  bool
	timeout timeLimit
	preset  labelflag.Value
}

// AddFlags adds the flags of a deploy to a command.
func AddFlags(cmd *cobra.Command) *Flags {
	f := &Flags{cmd: cmd}
	labelflag.Policy.AddTo(cmd, &f.preset)
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, "Print what would change and which services would restart, and change nothing")
	cmd.Flags().Var(&f.timeout, "wait-timeout", "Wait for the services, for at most this time (0s: no limit). The rollouts continue after that")
	cmd.Flags().BoolVar(&f.Atomic, "atomic", false, "Wait, and roll all services back if one fails or --wait-timeout (here "+atomicTimeout.String()+" by default) has passed")
	return f
}

// HasTimeout reports whether --wait-timeout is given.
func (f *Flags) HasTimeout() bool { return f.cmd.Flags().Changed("wait-timeout") }

// Resolve returns the value of --resolve-image.
func (f *Flags) Resolve() deploy.Resolve {
	return deploy.Resolve(f.cmd.Flag("resolve-image").Value.String())
}

// removeFlag returns the flag with which the command removes services that have left the file.
func (f *Flags) removeFlag() string {
	if f.cmd.Flag("prune") != nil {
		return "--prune"
	}
	return "--remove-orphans"
}

// Waits reports whether a flag implies waiting for the services.
func (f *Flags) Waits() bool { return f.Atomic || f.HasTimeout() }

// atomicTimeout is the default limit of --atomic. The leader decides such a deploy, and only a limit lets it fail a new service that keeps crashing.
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

// Deployment is one run of `stack deploy`, or of `compose up`, `start` or `restart`.
type Deployment struct {
	Docker      command.Cli
	Flags       *Flags
	Stack       deploy.Stack
	Renew       func(service string) bool
	Wait, Quiet bool
	Prune       bool   // remove the services that the file no longer has
	Rebuild     bool   // also build the images that exist
	OtherName   string // see warnOfOtherName
	Path        string // of the Compose file
}

// NewDaemon returns the CLI's daemon and streams in the form that package deploy takes.
func NewDaemon(docker command.Cli) deploy.Daemon {
	daemon := deploy.Daemon{APIClient: docker.Client(), Out: docker.Out(), Err: docker.Err()}
	daemon.Call = func(ctx context.Context, method, path string, in, out any) error {
		return apiclient.Call(ctx, docker, method, path, in, out)
	}
	return daemon
}

// ensureCluster makes an inactive node a cluster. A dry run ends there.
func (d Deployment) ensureCluster(ctx context.Context) (goOn bool, _ error) {
	if s := d.Docker.ServerInfo().SwarmStatus; s == nil || s.NodeState != swarm.LocalNodeStateInactive {
		return true, nil
	}
	if d.Flags.DryRun {
		output.PrintLine(d.Docker.Out(), "Would create a cluster on this node, and all of stack %s", d.Stack.Name)
		return false, nil
	}
	if _, err := d.Docker.Client().SwarmInit(ctx, swarm.InitRequest{}); err != nil {
		return false, fmt.Errorf("create a cluster for the stack: %w", err)
	}
	return true, nil
}

// Run deploys the stack, or describes the changes in a dry run.
func (d Deployment) Run(ctx context.Context) error {
	if d.Flags.Atomic && !d.Flags.HasTimeout() {
		d.Flags.timeout = timeLimit(atomicTimeout)
	}
	d.Stack.Atomic = d.Flags.Atomic
	d.Stack.FollowTags = d.Flags.cmd.Flags().Changed("resolve-image") && d.Stack.Resolve == deploy.ResolveAlways
	for i := range d.Stack.File.Services {
		addPreset(&d.Stack.File.Services[i], d.Flags.preset.Text)
	}
	d.Stack.Login, d.Stack.DryRun = apiclient.SavedLogin(d.Docker), d.Flags.DryRun
	if cmdtree.IsSet(d.Flags.cmd, "with-registry-auth") {
		d.Stack.Auth = d.Stack.Login
	}
	w := newDeployWatch(d)
	limited, cancel := w.limit(ctx)
	defer cancel()
	plan, err := d.prepare(limited, w.daemon)
	if err != nil || d.Flags.DryRun {
		return cmp.Or(context.Cause(limited), err)
	}
	err = w.carryOut(limited, plan, plan.RemoveUnused)
	unknown := limited.Err() != nil || w.outage != nil
	if err == nil || unknown || errors.Is(err, errFirewall) || errors.Is(err, converge.ErrUnrouted) {
		return err
	}
	err = w.fail(ctx, err) // a rollback has a time limit of its own
	return cmp.Or(context.Cause(ctx), err)
}

// prepare does all that comes before the first service is written.
func (d Deployment) prepare(ctx context.Context, daemon deploy.Daemon) (*deploy.Plan, error) {
	plan, err := deploy.NewPlan(ctx, daemon, d.Stack)
	if err != nil {
		return nil, fmt.Errorf("nothing was deployed: %w", err)
	}
	if d.Flags.DryRun {
		return plan, plan.Describe(ctx)
	}
	if err := plan.Prepare(ctx); err != nil {
		return nil, err
	}
	return plan, plan.Announce(ctx)
}

// AddEditFlags adds the flags that Edit reads.
func AddEditFlags(cmd *cobra.Command) *Flags {
	f := &Flags{cmd: cmd}
	cmd.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	cmd.Flags().Var(&f.timeout, "wait-timeout", "Wait for the services, for at most this time (0s: no limit)")
	return f
}

// EditWaits reports whether the flags of AddEditFlags ask to wait for the services.
func (f *Flags) EditWaits() bool {
	return !cmdtree.IsSet(f.cmd, "detach") || cmdtree.IsSet(f.cmd, "wait") || f.Waits()
}

// Edit changes deployed services, and waits for them as a deploy does.
func (d Deployment) Edit(ctx context.Context, services []swarm.Service, verb string, change func(*swarm.ServiceSpec)) error {
	if len(services) == 0 {
		return nil
	}
	w := newDeployWatch(d)
	plan := deploy.NewEdit(w.daemon, d.Stack.Name, services)
	if err := plan.AnnounceRestart(ctx, verb, change); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return w.carryOut(ctx, plan, func(context.Context) {})
}
