// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"context"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/taskview"
)

// showPresentFirst gives `service ps`, `stack ps` and `service logs` the output of package taskview on a terminal.
// Docker's command still runs if a flag chooses the output, or if the arguments name no services: it finds tasks too,
// and reports what is missing.
func showPresentFirst(root *cobra.Command, docker command.Cli) {
	named := func(ctx context.Context, names []string) (services []swarm.Service, _ error) {
		for _, name := range names {
			s, _, err := docker.Client().ServiceInspectWithRaw(ctx, name, swarm.ServiceInspectOptions{})
			if err != nil {
				return nil, err
			}
			if !slices.ContainsFunc(services, func(other swarm.Service) bool { return other.ID == s.ID }) {
				services = append(services, s)
			}
		}
		return services, nil
	}
	ofStack := func(ctx context.Context, args []string) ([]swarm.Service, error) {
		return deployment.StackServices(ctx, docker, args[0])
	}
	for path, find := range map[string]func(context.Context, []string) ([]swarm.Service, error){"service ps": named, "stack ps": ofStack} {
		ps := cmdtree.Find(root, path)
		theirs := ps.RunE
		ps.RunE = func(cmd *cobra.Command, args []string) error {
			if !taskview.ShowsTable(docker) || slices.ContainsFunc([]string{"quiet", "format", "filter", "no-trunc", "no-resolve"}, cmd.Flags().Changed) {
				return theirs(cmd, args)
			}
			services, err := find(cmd.Context(), args)
			if err != nil || len(services) == 0 {
				return theirs(cmd, args)
			}
			view, err := taskview.Read(cmd.Context(), docker.Client(), services, taskview.FullName)
			if err != nil {
				return err
			}
			return view.PrintTable(docker.Out())
		}
	}

	logs := cmdtree.Find(root, "service logs")
	theirs := logs.RunE
	logs.RunE = func(cmd *cobra.Command, args []string) error {
		if !taskview.ShowsLogs(docker) || slices.ContainsFunc([]string{"raw", "details", "no-task-ids", "no-trunc", "no-resolve"}, cmd.Flags().Changed) {
			return theirs(cmd, args)
		}
		services, err := named(cmd.Context(), args)
		if err != nil || services[0].Spec.TaskTemplate.ContainerSpec.TTY {
			return theirs(cmd, args)
		}
		marked, err := taskview.NewLogs(cmd, docker, services, taskview.FullName, func(lifecycle.Task) bool { return true })
		if err != nil {
			return err
		}
		return marked.Copy(cmd.Context(), services[0])
	}
}
