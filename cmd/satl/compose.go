// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"satld/cmd/satl/compose"
)

// projectCommand is the body of a command of `satl compose`.
type projectCommand func(cmd *cobra.Command, source *compose.Source, args []string) error

// inProject returns a RunE that first finds the project.
type inProject func(projectCommand) func(*cobra.Command, []string) error

// newCompose returns `satl compose`. As in SatL, it runs a project as a stack.
func newCompose(root *cobra.Command, docker *command.DockerCli) *cobra.Command {
	var o compose.Options
	group := &cobra.Command{
		Use:   "compose",
		Short: "Run a Compose file as a stack, under the name of its project",
		Args:  cli.NoArgs,
		RunE:  command.ShowHelp(docker.Err()),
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
			return run(cmd, source, args)
		}
	}

	ps := &cobra.Command{Use: "ps [OPTIONS]", Short: "List the tasks of the project"}
	ps.Flags().Bool("no-trunc", false, "Do not truncate output")
	ps.Flags().BoolP("quiet", "q", false, "Only display task IDs")
	ps.RunE = project(func(cmd *cobra.Command, source *compose.Source, _ []string) error {
		return runOther(cmd, find(root, "stack ps"), []string{source.Name},
			"no-trunc="+cmd.Flag("no-trunc").Value.String(), "quiet="+cmd.Flag("quiet").Value.String())
	})
	config := &cobra.Command{Use: "config [OPTIONS]", Short: "Check the file and print it with all variables replaced"}
	quiet := config.Flags().BoolP("quiet", "q", false, "Only check the file")
	config.RunE = project(func(cmd *cobra.Command, source *compose.Source, _ []string) error {
		p, err := source.Load(cmd.Context(), nil)
		if err != nil || *quiet {
			return err
		}
		return printStack(docker, p)
	})
	group.AddCommand(forProject(project, newStackVersions(docker)), forProject(project, newStackRollback(docker)))
	ps.Args, config.Args = cli.NoArgs, cli.NoArgs
	group.AddCommand(ps, config, newComposeUp(docker, project), newComposeExec(docker, project), newComposeLogs(docker, project, flags.Lookup("file")))
	group.AddCommand(newComposeRun(docker, project), newComposeDown(docker, project), newComposeBuild(docker, project), newComposePull(docker, project))
	group.AddCommand(newComposeStop(docker, project), newComposeStart(docker, project), newComposeRestart(docker, project))
	return group
}

func printStack(docker command.Cli, p *compose.Project) error {
	out := yaml.NewEncoder(docker.Out())
	out.SetIndent(2)
	return out.Encode(p.Stack)
}

// runOther runs a command of docker's with flags such as "detach=false".
func runOther(cmd, other *cobra.Command, args []string, flags ...string) error {
	other.SetContext(cmd.Context())
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		if err := other.Flags().Set(name, value); err != nil {
			return err
		}
	}
	return other.RunE(other, args)
}
