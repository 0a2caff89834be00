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
	"regexp"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	composeloader "github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/streams"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"gopkg.in/yaml.v3"
)

// newCompose returns `satl compose`. As in SatL, it is another form of `satl stack`: the file and the
// name of the stack are found as docker compose finds those of a project.
func newCompose(root *cobra.Command, docker *command.DockerCli) *cobra.Command {
	var p project
	group := &cobra.Command{
		Use:   "compose",
		Short: "Run a Compose file as a stack, under the name of its project",
		Args:  cli.NoArgs,
		RunE:  command.ShowHelp(docker.Err()),
	}
	flags := group.PersistentFlags()
	flags.StringVarP(&p.file, "file", "f", "", "Compose file (default: compose.yaml or docker-compose.yml, here or in a parent directory)")
	flags.StringVarP(&p.name, "project-name", "p", "", "Project name (default: COMPOSE_PROJECT_NAME, the name in the file, or that of its directory)")
	flags.StringVar(&p.dir, "project-directory", "", "Directory for relative paths in the file (default: that of the file)")

	up := &cobra.Command{Use: "up [OPTIONS]", Short: "Create or update the services of the project"}
	up.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	up.Flags().Bool("remove-orphans", false, "Remove services that the file no longer has")
	up.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := p.open(docker); err != nil {
			return err
		}
		return runOther(cmd, find(root, "stack deploy"), []string{p.name},
			"compose-file=-", "detach="+cmd.Flag("detach").Value.String(), "prune="+cmd.Flag("remove-orphans").Value.String())
	}
	down := &cobra.Command{Use: "down [OPTIONS]", Short: "Remove the services and networks of the project"}
	down.Flags().BoolP("volumes", "v", false, "Refused: remove volumes with 'satl volume rm'")
	down.Flags().Bool("remove-orphans", false, "Has no effect: services that the file no longer has are always removed")
	down.RunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Flags().Changed("volumes") {
			return errors.New("compose down does not remove volumes: use 'satl volume rm'")
		}
		if err := p.find(); err != nil {
			return err
		}
		return runOther(cmd, find(root, "stack rm"), []string{p.name}, "detach=false")
	}
	ps := &cobra.Command{Use: "ps [OPTIONS]", Short: "List the tasks of the project"}
	ps.Flags().Bool("no-trunc", false, "Do not truncate output")
	ps.Flags().BoolP("quiet", "q", false, "Only display task IDs")
	ps.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := p.find(); err != nil {
			return err
		}
		return runOther(cmd, find(root, "stack ps"), []string{p.name},
			"no-trunc="+cmd.Flag("no-trunc").Value.String(), "quiet="+cmd.Flag("quiet").Value.String())
	}
	config := &cobra.Command{Use: "config [OPTIONS]", Short: "Check the file and print it with all variables replaced"}
	config.Flags().BoolP("quiet", "q", false, "Only check the file")
	config.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := p.open(docker); err != nil {
			return err
		}
		if cmd.Flags().Changed("quiet") {
			if err := command.WithOutputStream(io.Discard)(docker); err != nil {
				return err
			}
		}
		return runOther(cmd, find(root, "stack config"), nil, "compose-file=-")
	}
	for _, c := range []*cobra.Command{up, down, ps, config} {
		c.Args = cli.NoArgs
		group.AddCommand(c)
	}
	return group
}

// findStackFile makes `stack deploy` and `stack config` find and read their file as `satl compose` does, as in SatL.
// Several files are left to docker.
func findStackFile(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range []string{"stack deploy", "stack config"} {
		find(root, path).PreRunE = func(cmd *cobra.Command, _ []string) error {
			files := cmd.Flag("compose-file").Value.(pflag.SliceValue)
			p := project{name: "stack"} // the name is not used
			if named := files.GetSlice(); len(named) > 1 {
				return nil
			} else if len(named) == 1 {
				p.file = named[0]
			}
			if err := p.find(); err != nil || p.file == "" { // docker reports a missing file
				return err
			}
			if err := p.open(docker); err != nil {
				return err
			}
			return files.Replace([]string{"-"})
		}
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

// project is a Compose file with its name and directory. Empty fields are to be found.
type project struct{ file, name, dir string }

// composeFiles are the names of Compose files, in the order in which docker compose looks for them.
var composeFiles = []string{"compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"}

var notInNames = regexp.MustCompile(`[^a-z0-9_-]`)

// find sets the project's name. Without a file it is that of the directory.
func (p *project) find() error {
	here, err := os.Getwd()
	if err != nil {
		return err
	}
	for dir := here; p.file == ""; dir = filepath.Dir(dir) {
		for _, name := range composeFiles {
			if _, err := os.Stat(filepath.Join(dir, name)); p.file == "" && err == nil {
				p.file = filepath.Join(dir, name)
			}
		}
		if dir == filepath.Dir(dir) {
			break
		}
	}
	if p.dir == "" && p.file != "" && p.file != "-" {
		p.dir = filepath.Dir(p.file)
	}
	if p.dir, err = filepath.Abs(p.dir); err != nil {
		return err
	}
	if p.name = cmp.Or(p.name, os.Getenv("COMPOSE_PROJECT_NAME")); p.name != "" {
		return nil
	}
	if p.file != "" && p.file != "-" {
		text, err := os.ReadFile(p.file)
		if err != nil {
			return err
		}
		if file, err := composeloader.ParseYAML(text); err == nil { // docker reports errors
			p.name, _ = file["name"].(string)
		}
	}
	if p.name == "" {
		p.name = strings.TrimLeft(notInNames.ReplaceAllString(strings.ToLower(filepath.Base(p.dir)), ""), "_-")
	}
	if p.name == "" {
		return fmt.Errorf("no project name can be made from the directory %s: use --project-name", p.dir)
	}
	return nil
}

// open makes the file docker's standard input, because docker then looks for relative paths in the
// current directory, and goes to the project's directory. The file is translated by asStackFile.
func (p *project) open(docker *command.DockerCli) error {
	if err := p.find(); err != nil {
		return err
	}
	if p.file == "" {
		return fmt.Errorf("no Compose file (%s) in this directory or its parents: use --file", strings.Join(composeFiles, ", "))
	}
	var text []byte
	var err error
	if p.file == "-" {
		text, err = io.ReadAll(docker.In())
	} else {
		text, err = os.ReadFile(p.file)
	}
	if err != nil {
		return err
	}
	file, err := composeloader.ParseYAML(text)
	if err != nil {
		return fmt.Errorf("%s: %w", p.file, err)
	}
	warnings, err := asStackFile(file)
	if err != nil {
		return fmt.Errorf("%s: %w", p.file, err)
	}
	for _, w := range warnings {
		fmt.Fprintln(docker.Err(), "WARNING:", w)
	}
	if text, err = yaml.Marshal(file); err != nil {
		return err
	}
	docker.SetIn(streams.NewIn(io.NopCloser(bytes.NewReader(text))))
	return os.Chdir(p.dir)
}
