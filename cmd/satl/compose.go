// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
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

	down := &cobra.Command{Use: "down [OPTIONS]", Short: "Remove the services and networks of the project"}
	down.Flags().BoolP("volumes", "v", false, "Refused: remove volumes with 'satl volume rm'")
	down.Flags().Bool("remove-orphans", false, "Has no effect: services that the file no longer has are always removed")
	down.RunE = project(func(cmd *cobra.Command, source *compose.Source, _ []string) error {
		if cmd.Flags().Changed("volumes") {
			return errors.New("compose down does not remove volumes: use 'satl volume rm'")
		}
		return runOther(cmd, find(root, "stack rm"), []string{source.Name}, "detach=false")
	})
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
		out := yaml.NewEncoder(docker.Out())
		out.SetIndent(2)
		return out.Encode(p.Stack)
	})
	group.AddCommand(forProject(project, newStackVersions(docker)), forProject(project, newStackRollback(docker)))
	down.Args, ps.Args, config.Args = cli.NoArgs, cli.NoArgs, cli.NoArgs
	group.AddCommand(down, ps, config, newComposeUp(docker, project), newComposeExec(docker, project), newComposeLogs(docker, project, flags.Lookup("file")))
	group.AddCommand(newComposeRun(docker, project))
	return group
}

// findStackFile makes `stack deploy` and `stack config` find their file and accept more keys, as in SatL.
func findStackFile(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"stack deploy", "stack config"} {
		find(root, path).PreRunE = func(cmd *cobra.Command, _ []string) error {
			files := cmd.Flag("compose-file").Value.(pflag.SliceValue)
			names := files.GetSlice()
			if cmp.Or(names...) == "" {
				name, err := compose.DefaultFile()
				if name == "" { // docker reports a missing file
					return err
				}
				names = []string{name}
			}
			texts, err := compose.StackFiles(names, docker.In())
			if err != nil {
				return err
			}
			// If the first file is standard input, docker resolves relative paths in the current directory.
			docker.SetIn(streams.NewIn(io.NopCloser(bytes.NewReader(texts[0]))))
			if len(texts) > 1 {
				passOverrides(cmd, files, texts[1:])
			}
			return errors.Join(os.Chdir(filepath.Dir(names[0])), files.Replace([]string{"-"}))
		}
	}
}

// passOverrides gives a command further files of a stack, which exist while it runs.
func passOverrides(cmd *cobra.Command, files pflag.SliceValue, texts [][]byte) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		dir, err := os.MkdirTemp("", "satl-stack")
		if err != nil {
			return err
		}
		for i, text := range texts {
			name := filepath.Join(dir, fmt.Sprintf("override-%d.yaml", i+1))
			err = errors.Join(err, os.WriteFile(name, text, 0o600), files.Append(name))
		}
		if err == nil {
			err = run(cmd, args)
		}
		return cmp.Or(err, os.RemoveAll(dir))
	}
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
