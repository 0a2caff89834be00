// SPDX-License-Identifier: BSD-2-Clause

// Package compose implements `satl compose`, which runs a Compose project as a stack.
package compose

import (
	"errors"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/command/stack"
)

// AddCommands adds `satl compose`. version is that of the client.
func AddCommands(root *cobra.Command, docker *command.DockerCli, version string) {
	root.AddCommand(newCompose(docker, version))
}

// projectCommand is the body of a command of `satl compose`.
type projectCommand func(cmd *cobra.Command, source *compose.Source, args []string) error

// inProject returns a RunE that first finds the project.
type inProject func(projectCommand) func(*cobra.Command, []string) error

// newCompose returns `satl compose`. As in SatL, it runs a project as a stack.
func newCompose(docker *command.DockerCli, version string) *cobra.Command {
	var o compose.Options
	group := &cobra.Command{
		Use:   "compose",
		Short: "Run a Compose file as a stack, under the name of its project",
		Long: `Run a Compose file as a stack, under the name of its project

Every day:
  up        Deploy the file, and wait until its services are healthy
  ps        List what runs, with its ports
  logs      Show the output of the services
  exec      Run a command in a service
  restart   Replace the tasks of a service
  rollback  Return to the previous release
  down      Remove the services, and keep their volumes`,
		Args: cli.NoArgs,
		RunE: command.ShowHelp(docker.Err()),
	}
	flags := group.PersistentFlags()
	flags.StringArrayVarP(&o.Files, "file", "f", nil, "Compose files (default: compose.yaml or another usual name, and its override, here or in a parent directory)")
	flags.StringVarP(&o.Name, "project-name", "p", "", "Project name (default: COMPOSE_PROJECT_NAME, the name in the file, or that of its directory)")
	flags.StringVar(&o.Dir, "project-directory", "", "Directory for relative paths in the file (default: that of the file)")
	flags.StringArrayVar(&o.EnvFiles, "env-file", nil, "Files with variables (default: .env in the project's directory)")
	flags.StringArrayVar(&o.Profiles, "profile", nil, "Profiles to activate (default: COMPOSE_PROFILES)")
	project := func(run projectCommand) func(*cobra.Command, []string) error {
		return func(cmd *cobra.Command, args []string) error {
			source, err := o.Find(docker.In())
			if err != nil {
				return err
			}
			err = run(cmd, source, args)
			if errors.As(err, new(cli.StatusError)) { // of a command in a task
				return err
			}
			return source.Locate(err)
		}
	}

	deployed := func(run projectCommand) func(*cobra.Command, []string) error {
		return project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
			hintAtProjects(cmd.Context(), docker, source)
			return run(cmd, source, args)
		})
	}

	file := flags.Lookup("file")
	group.AddCommand(
		newComposeUp(docker, project), newComposeDown(docker, deployed), newComposeRemove(docker, deployed, file),
		newComposeStop(docker, deployed), newComposeKill(docker, deployed), newComposeStart(docker, deployed), newComposeRestart(docker, deployed),
		forProject(deployed, stack.NewVersions(docker)), forProject(deployed, stack.NewRollback(docker)),
		newComposeBuild(docker, project), newComposePull(docker, project), newComposeImages(docker, deployed),
		hintAtOptions(docker, newComposeRun(docker, project)), hintAtOptions(docker, newComposeExec(docker, deployed)), newComposeCopy(docker, deployed),
		newComposePS(docker, deployed), newComposeTop(docker, deployed), newComposeLogs(docker, deployed, file),
		newComposeConfig(docker, project), newComposeList(docker), newComposeVersion(docker, file, version),
	)
	completeFromProject(group, docker, &o)
	addSubstitutes(group)
	return group
}

// forProject gives a command of `satl stack` the name of the Compose project as its argument.
func forProject(project inProject, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		if len(args) > 0 {
			return takesWholeProject(cmd, source.Name, args[0])
		}
		return run(cmd, []string{source.Name})
	})
	return cmd
}
