// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/versions"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// checkSupported returns an error if the daemon does not support the command or one
// of its flags. The daemon would silently ignore them. It is only asked if a command
// or flag has a requirement.
func checkSupported(cmd *cobra.Command, docker command.Cli) error {
	for c := cmd; c != nil; c = c.Parent() {
		if err := checkRequirements(docker, cmd.CommandPath(), func(kind string) (string, bool) {
			v, ok := c.Annotations[kind]
			return v, ok
		}); err != nil {
			return err
		}
	}
	var errs []error
	cmd.Flags().Visit(func(f *pflag.Flag) {
		errs = append(errs, checkRequirements(docker, "--"+f.Name, func(kind string) (string, bool) {
			v, ok := f.Annotations[kind]
			return strings.Join(v, ""), ok
		}))
		if f.Name == socketFlag && runsContainer(cmd) {
			errs = append(errs, cli.StatusError{StatusCode: 125, Status: fmt.Sprintf("satl: %s does not support --%s: it would mount docker's socket", cmd.CommandPath(), f.Name)})
		}
	})
	return errors.Join(errs...)
}

// checkRequirements checks docker's annotations of a command or flag against the daemon.
func checkRequirements(docker command.Cli, what string, annotation func(kind string) (string, bool)) error {
	if v, ok := annotation("version"); ok && v != "" && versions.LessThan(docker.CurrentVersion(), v) {
		return fmt.Errorf("satl: %s requires API version %s, but the daemon has %s", what, v, docker.CurrentVersion())
	}
	if v, ok := annotation("ostype"); ok && docker.ServerInfo().OSType != "" && v != docker.ServerInfo().OSType {
		return fmt.Errorf("satl: %s requires a daemon on %s, but this one runs on %s", what, v, docker.ServerInfo().OSType)
	}
	if _, ok := annotation("experimental"); ok && !docker.ServerInfo().HasExperimental {
		return fmt.Errorf("satl: %s is not supported by the daemon", what)
	}
	return nil
}

// socketFlag is the flag of run and create that satl does not support.
const socketFlag = "use-api-socket"

// hideUnsupported removes socketFlag from the help.
func hideUnsupported(c *cobra.Command) {
	if f := c.Flags().Lookup(socketFlag); f != nil && runsContainer(c) {
		f.Hidden = true
	}
}

// runsContainer reports whether c is run, create, container run or container create.
func runsContainer(c *cobra.Command) bool {
	if c.Name() != "run" && c.Name() != "create" {
		return false
	}
	parent := c.Parent()
	return parent != nil && (!parent.HasParent() || parent.Name() == "container")
}
