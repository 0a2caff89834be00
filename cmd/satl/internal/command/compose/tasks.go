// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	containercmd "github.com/docker/cli/cli/command/container"
	"github.com/docker/cli/cli/command/service"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	satlcontainer "satld/cmd/satl/internal/command/container"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/taskview"
)

// newComposeLogs returns `satl compose logs`, which runs `service logs` for several services at once.
func newComposeLogs(docker command.Cli, project inProject, file *pflag.Flag) *cobra.Command {
	cmd := &cobra.Command{Use: "logs [OPTIONS] [SERVICE...]", Short: "Show the output of the project's services"}
	newLogs := func(c command.Cli) *cobra.Command { return cmdtree.Find(service.NewServiceCommand(c), "logs") } //nolint:staticcheck // no replacement
	passed, theirs := []string{"follow", "since", "tail", "timestamps"}, newLogs(docker)
	for _, name := range passed {
		cmd.Flags().AddFlag(theirs.Flag(name))
	}
	cmd.Flags().Var(file.Value, file.Name, file.Usage) // here -f is --follow
	cmd.Flags().Bool("no-color", false, "Add no colors, which is also the default")
	raw := cmd.Flags().Bool("no-log-prefix", false, "Do not print the task's name before each line")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		named, err := readTargets(cmd.Context(), docker, source.Name, args)
		if err != nil {
			return err
		}
		selected, err := selectNamed(cmd.Context(), docker, source, named.keys())
		if err != nil {
			return err
		}
		single, err := named.singleReplicas(cmd.Context(), selected)
		if err != nil {
			return err
		}
		services, err := selected.Services(cmd.Context())
		if err != nil {
			return err
		}
		aligned := &alignedLogs{Cli: docker, timestamps: cmd.Flag("timestamps").Value.String() == "true"}
		if err := aligned.measure(cmd.Context(), services); err != nil {
			return err
		}
		var marked *taskview.Logs
		if !*raw && taskview.ShowsLogs(docker) {
			if marked, err = taskview.NewLogs(cmd, docker, services, deploy.Key, named.has); err != nil {
				return err
			}
		}
		group, ctx := errgroup.WithContext(cmd.Context())
		cmd.SetContext(ctx)
		show := func(s swarm.Service, id string, more ...string) error {
			logs, flags := newLogs(aligned), []string{"no-task-ids=true"}
			if *raw || s.Spec.TaskTemplate.ContainerSpec.TTY {
				logs, flags = newLogs(docker), []string{"raw=true"}
			}
			for _, name := range passed {
				flags = append(flags, name+"="+cmd.Flag(name).Value.String())
			}
			return cmdtree.RunOther(cmd, logs, []string{id}, append(flags, more...)...)
		}
		isMarked := func(s swarm.Service) bool { return marked != nil && !s.Spec.TaskTemplate.ContainerSpec.TTY }
		for _, tasks := range single {
			if isMarked(tasks[0].Service) {
				continue
			}
			group.Go(func() error {
				for _, t := range slices.Backward(tasks[1:]) {
					if err := show(t.Service, t.ID, "follow=false"); err != nil {
						return err
					}
				}
				return show(tasks[0].Service, tasks[0].ID)
			})
		}
		for _, s := range services {
			if driver := s.Spec.TaskTemplate.LogDriver; len(args) == 0 && driver != nil && driver.Name == "none" {
				continue
			}
			if isMarked(s) {
				group.Go(func() error { return marked.Copy(ctx, s) })
			} else if named.hasWhole(deploy.Key(s.Spec)) {
				group.Go(func() error { return show(s, s.ID) })
			}
		}
		return group.Wait()
	})
	return cmd
}

// selectServices returns the named services of a stack, or all of them.
func selectServices(ctx context.Context, docker command.Cli, stack string, names []string) (selected []swarm.Service, err error) {
	all, err := deployment.StackServices(ctx, docker, stack)
	if err != nil || len(names) == 0 {
		return all, err
	}
	for _, name := range names {
		i := slices.IndexFunc(all, func(s swarm.Service) bool { return deploy.Key(s.Spec) == name })
		if i < 0 {
			return nil, notDeployed(stack, name, all)
		}
		selected = append(selected, all[i])
	}
	return selected, nil
}

// newComposeExec returns `satl compose exec`.
func newComposeExec(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "exec [OPTIONS] SERVICE COMMAND [ARG...]", Short: "Run a command in a task on this node", Args: cli.RequiresMinArgs(2)}
	o, flags := containercmd.NewExecOptions(), cmd.Flags()
	flags.SetInterspersed(false)
	flags.BoolVarP(&o.Detach, "detach", "d", false, "Do not wait for the command")
	flags.VarP(&o.Env, "env", "e", "Set a variable")
	flags.BoolVarP(&o.Interactive, "interactive", "i", true, "Pass standard input to the command")
	flags.BoolVarP(&o.TTY, "tty", "t", true, "Give the command a terminal if satl runs in one")
	flags.StringVarP(&o.User, "user", "u", "", "User of the command")
	flags.StringVarP(&o.Workdir, "workdir", "w", "", "Directory of the command")
	noTTY := flags.BoolP("no-tty", "T", false, "Give the command no terminal")
	index := flags.Uint("index", 0, "Slot of the task (default: the first on this node)")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		named, err := readTarget(cmd.Context(), docker, source.Name, args[0], *index)
		if err != nil {
			return err
		}
		services, err := selectServices(cmd.Context(), docker, source.Name, []string{named.key})
		if err != nil {
			return err
		}
		id, err := localContainer(cmd.Context(), docker, services[0], named.replica)
		if err != nil {
			return err
		}
		o.Command, o.TTY = args[1:], o.TTY && !*noTTY && docker.In().IsTerminal() && docker.Out().IsTerminal()
		return containercmd.RunExec(cmd.Context(), satlcontainer.ForExec(docker), id, o)
	})
	return cmd
}

// localContainer returns the ID of a service's running container on this node, healthy or not. Replica "" is the first one.
func localContainer(ctx context.Context, docker command.Cli, s swarm.Service, replica string) (string, error) {
	list, err := docker.Client().ContainerList(ctx, container.ListOptions{Filters: filters.NewArgs(filters.Arg("label", "com.docker.swarm.service.id="+s.ID))})
	if err != nil {
		return "", err
	}
	name := s.Spec.Name
	if replica != "" {
		name += "." + replica
	}
	task := func(c container.Summary) string { return c.Labels["com.docker.swarm.task.name"] }
	list = slices.DeleteFunc(list, func(c container.Summary) bool { return !strings.HasPrefix(task(c), name+".") })
	if len(list) == 0 {
		p, err := inspectProject(ctx, docker, s.Spec.Labels[convert.LabelNamespace])
		if err != nil {
			return "", err
		}
		if key := deploy.Key(s.Spec); p.presenceOf(key) == stopped {
			return "", fmt.Errorf("%s is stopped: use 'satl compose start %s' first, or 'satl compose run', which starts a container of its own", s.Spec.Name, key)
		}
		return "", fmt.Errorf("%s has no running container on this node: see 'satl compose ps', or use 'satl compose run', which works on any node", name)
	}
	return slices.MinFunc(list, func(a, b container.Summary) int {
		return cmp.Or(cmp.Compare(len(task(a)), len(task(b))), cmp.Compare(task(a), task(b)))
	}).ID, nil
}
