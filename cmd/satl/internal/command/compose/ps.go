// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/idresolver"
	"github.com/docker/cli/cli/command/task"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/taskview"
)

// composePS is one run of `satl compose ps`.
type composePS struct {
	docker                        command.Cli
	all, services, quiet, noTrunc bool
	states                        []lifecycle.State
	named                         targets
}

// newComposePS returns `satl compose ps`.
func newComposePS(docker command.Cli, project inProject) *cobra.Command {
	ps := &composePS{docker: docker}
	cmd := &cobra.Command{Use: "ps [OPTIONS] [SERVICE...]", Short: "List the tasks of the project", RunE: project(ps.run)}
	cmd.Flags().BoolVarP(&ps.all, "all", "a", false, "List each replica and each stopped service, without earlier tasks")
	cmd.Flags().BoolVar(&ps.noTrunc, "no-trunc", false, "List all tasks, and do not truncate output")
	cmd.Flags().BoolVarP(&ps.quiet, "quiet", "q", false, "Only display task IDs; with SERVICE, --all or --status, container IDs")
	cmd.Flags().BoolVar(&ps.services, "services", false, "Only display the names of the services")
	cmd.Flags().Func("status", "List the replicas in a `state`: created, running or exited", ps.addState)
	cmd.Flags().Func("filter", "The same as --status, as `status=STATE`", func(text string) error {
		state, ok := strings.CutPrefix(text, "status=")
		if !ok {
			return errors.New("the only filter is status=STATE")
		}
		return ps.addState(state)
	})
	return cmd
}

func (ps *composePS) addState(text string) error {
	switch state := lifecycle.State(text); state {
	case lifecycle.Created, lifecycle.Running, lifecycle.Exited:
		ps.states = append(ps.states, state)
		return nil
	}
	return errors.New("the state must be created, running or exited")
}

func (ps *composePS) run(cmd *cobra.Command, source *compose.Source, names []string) (err error) {
	ctx := cmd.Context()
	if ps.named, err = readTargets(ctx, ps.docker, source.Name, names); err != nil {
		return err
	}
	selected, err := selectNamed(ctx, ps.docker, source, ps.named.keys())
	if err != nil {
		return err
	}
	if !ps.quiet && !ps.services && !ps.noTrunc && taskview.ShowsTable(ps.docker) {
		return ps.showTable(ctx, source, selected)
	}
	filtered := len(names) > 0 || len(ps.states) > 0
	if !filtered && !ps.all && !ps.services { // scripts expect the history and the IDs of tasks here
		tasks, err := selected.Tasks(ctx)
		if err != nil {
			return err
		}
		return ps.printTasks(ctx, tasks)
	}
	replicas, err := selected.Replicas(ctx)
	if err != nil {
		return err
	}
	replicas = slices.DeleteFunc(replicas, ps.hides)
	switch {
	case ps.quiet:
		printDistinct(ps.docker.Out(), replicas, lifecycle.Task.ContainerID)
	case ps.services:
		printDistinct(ps.docker.Out(), replicas, lifecycle.Task.Key)
	default:
		return ps.printTasks(ctx, replicas)
	}
	return nil
}

// showTable prints the table for people. With --all or --status it has no earlier tasks.
func (ps *composePS) showTable(ctx context.Context, source *compose.Source, selected lifecycle.Project) error {
	services, err := selected.Services(ctx)
	if err != nil {
		return err
	}
	if len(services) == 0 && !source.HasFile() {
		output.PrintLine(ps.docker.Err(), "There is no Compose file here, and no project %s is deployed.", source.Name)
		output.PrintLine(ps.docker.Err(), "Go to the directory of a project, or name it with -p.")
		output.PrintLine(ps.docker.Err(), "'satl compose ls' lists the deployed projects.")
		return nil
	}
	view, err := taskview.Read(ctx, ps.docker.Client(), services, deploy.Key)
	if err != nil {
		return err
	}
	other := func(t lifecycle.Task) bool { return !ps.named.has(t) }
	view.Present, view.Past = slices.DeleteFunc(view.Present, other), slices.DeleteFunc(view.Past, other)
	if ps.all || len(ps.states) > 0 {
		view.Past = nil
	}
	if len(ps.states) > 0 {
		view.Present = slices.DeleteFunc(view.Present, ps.hides)
	}
	return view.PrintTable(ps.docker.Out())
}

func (ps *composePS) hides(t lifecycle.Task) bool {
	if !ps.named.has(t) {
		return true
	}
	state := lifecycle.StateOf(t.Task)
	if len(ps.states) > 0 {
		return !slices.Contains(ps.states, state)
	}
	return !ps.all && state != lifecycle.Running
}

func (ps *composePS) printTasks(ctx context.Context, tasks []lifecycle.Task) error {
	var plain []swarm.Task
	for _, t := range tasks {
		t.ID = cmp.Or(t.ID, t.ServiceID) // rows are told apart by their IDs, and a stopped service has no task
		plain = append(plain, t.Task)
	}
	format := task.DefaultFormat(ps.docker.ConfigFile(), ps.quiet)
	return task.Print(ctx, ps.docker, plain, idresolver.New(ps.docker.Client(), false), !ps.noTrunc, ps.quiet, format)
}
