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
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/taskview"
	"satld/internal/model/dockerlabel"
)

// newComposeLogs returns `satl compose logs`, which is `service logs` for several services at once.
func newComposeLogs(docker command.Cli, project inProject, file *pflag.Flag) *cobra.Command {
	cmd := &cobra.Command{Use: "logs [OPTIONS] [SERVICE...]", Short: "Show the output of the project's services"}
	newLogs := func() *cobra.Command { return cmdtree.Find(service.NewServiceCommand(docker), "logs") } //nolint:staticcheck // no replacement
	passed, theirs := []string{"follow", "since", "tail", "timestamps"}, newLogs()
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
		var marked *taskview.Logs
		var piped *taskview.PipedLogs
		if !*raw && taskview.ShowsLogs(docker) {
			marked, err = taskview.NewLogs(cmd, docker, services, deploy.Key, named.has)
		} else if !*raw {
			piped, err = taskview.NewPipedLogs(cmd, docker, services)
		}
		if err != nil {
			return err
		}
		group, ctx := errgroup.WithContext(cmd.Context())
		cmd.SetContext(ctx)
		isRaw := func(s swarm.Service) bool { return *raw || s.Spec.TaskTemplate.ContainerSpec.TTY }
		showRaw := func(id string, mayFollow bool) error {
			flags := []string{"raw=true"}
			for _, name := range passed {
				flags = append(flags, name+"="+cmd.Flag(name).Value.String())
			}
			if !mayFollow {
				flags = append(flags, "follow=false")
			}
			return cmdtree.RunOther(cmd, newLogs(), []string{id}, flags...)
		}
		showTask := func(t lifecycle.Task, mayFollow bool) error {
			if isRaw(t.Service) {
				return showRaw(t.ID, mayFollow)
			}
			return piped.CopyTask(ctx, t, mayFollow)
		}
		isMarked := func(s swarm.Service) bool { return marked != nil && !isRaw(s) }
		for _, tasks := range single {
			if isMarked(tasks[0].Service) {
				continue
			}
			group.Go(func() error {
				for _, t := range slices.Backward(tasks[1:]) {
					if err := showTask(t, false); err != nil {
						return err
					}
				}
				return showTask(tasks[0], true)
			})
		}
		for _, s := range services {
			if driver := s.Spec.TaskTemplate.LogDriver; len(args) == 0 && driver != nil && driver.Name == "none" {
				continue
			}
			switch {
			case isMarked(s):
				group.Go(func() error { return marked.Copy(ctx, s) })
			case !named.hasWhole(deploy.Key(s.Spec)): // its named replicas are shown above
			case isRaw(s):
				group.Go(func() error { return showRaw(s.ID, true) })
			default:
				group.Go(func() error { return piped.Copy(ctx, s) })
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
		p, err := inspectProject(ctx, docker, s.Spec.Labels[dockerlabel.Stack])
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
