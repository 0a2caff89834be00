// SPDX-License-Identifier: BSD-2-Clause

// Package cmdtree finds, removes, wraps and runs the commands of a cobra tree.
package cmdtree

import (
	"strings"

	"github.com/spf13/cobra"
)

// UsageWithArgs makes docker's usage template show the arguments of a command that
// also has subcommands.
var UsageWithArgs = strings.NewReplacer(
	"{{- if not .HasSubCommands}}  {{.UseLine}}{{end}}", `{{- "  "}}{{.UseLine}}`,
	"{{- if .HasSubCommands}}  {{ .CommandPath}}", `{{- if .HasSubCommands}}{{"\n        "}}{{ .CommandPath}}`,
)

// Remove removes a command from the tree.
func Remove(root *cobra.Command, path string) {
	if c := Find(root, path); c != nil {
		c.Parent().RemoveCommand(c)
	}
}

// Find returns the command at a path such as "service create", or nil.
func Find(root *cobra.Command, path string) *cobra.Command {
	c, rest, err := root.Find(strings.Fields(path))
	if err != nil || len(rest) > 0 || !c.HasParent() {
		return nil
	}
	return c
}

// Visit calls do for a command and all its subcommands.
func Visit(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		Visit(sub, do)
	}
}

// RunBefore makes a command call prepare first, and run only if that succeeds.
func RunBefore(c *cobra.Command, prepare func(cmd *cobra.Command, args []string) error) {
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := prepare(cmd, args); err != nil {
			return err
		}
		return inner(cmd, args)
	}
}

// RunOther runs a command of docker's with flags such as "detach=false".
func RunOther(cmd, other *cobra.Command, args []string, flags ...string) error {
	other.SetContext(cmd.Context())
	for _, f := range flags {
		name, value, _ := strings.Cut(f, "=")
		if err := other.Flags().Set(name, value); err != nil {
			return err
		}
	}
	return other.RunE(other, args)
}

// IsSet reports whether a command has a boolean flag that is true.
func IsSet(cmd *cobra.Command, flag string) bool {
	set, err := cmd.Flags().GetBool(flag)
	return err == nil && set
}

// OnError lets a function replace each error of a command.
func OnError(c *cobra.Command, handle func(cmd *cobra.Command, args []string, err error) error) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); err != nil {
			return handle(cmd, args, err)
		}
		return nil
	}
}
