// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/typo"
)

// otherWords has the commands for words that other tools use.
var otherWords = map[string][]string{
	"deploy":         {"compose up", "stack deploy"},
	"compose deploy": {"compose up"},
	"compose status": {"status", "compose ps"},
	"init":           {"swarm init"},
	"join":           {"swarm join"},
	"drain":          {"node drain"},
}

// aboutServices are the groups whose commands users mix up, the likeliest first. "" is satl itself.
var aboutServices = []string{"", "compose", "service", "stack"}

// withSuggestion replaces the error of a group that got an unknown command, if it can tell which command is meant.
// The error may be about a flag of that command.
func withSuggestion(group *cobra.Command, err error) error {
	typed := group.Flags().Arg(0)
	takesArgument := group.HasParent() && group.ValidateArgs([]string{typed}) == nil
	if err == nil || typed == "" || !group.HasSubCommands() || takesArgument {
		return err
	}
	meant := meantCommands(group, typed)
	if len(meant) == 0 {
		return err
	}
	return cli.StatusError{StatusCode: exit.Code(err), Status: fmt.Sprintf(
		"satl: unknown command: %s %s\n\nDid you mean this?\n  satl %s\n\nRun '%[1]s --help' for more information",
		group.CommandPath(), typed, strings.Join(meant, "\n  satl "))}
}

// meantCommands returns paths: of the commands with that name in related groups, or else of one with a similar name.
func meantCommands(group *cobra.Command, typed string) (meant []string) {
	root := group.Root()
	join := func(group, name string) string { return strings.TrimSpace(group + " " + name) }
	here := strings.TrimSpace(strings.TrimPrefix(group.CommandPath(), root.Name()))
	if paths, ok := otherWords[join(here, typed)]; ok || slices.Contains(removed, join(here, typed)) {
		return paths
	}
	groups := []string{here}
	if slices.Contains(aboutServices, here) {
		groups = append(groups, aboutServices...)
	}
	for _, g := range groups {
		path := join(g, typed)
		if c := cmdtree.Find(root, path); c != nil && c.Name() == typed && !isSubstitute(g, c) && !slices.Contains(meant, path) {
			meant = append(meant, path)
		}
	}
	if len(meant) > 0 {
		return meant
	}
	for _, g := range groups {
		parent := root
		if g != "" {
			parent = cmdtree.Find(root, g)
		}
		var names []string
		for _, c := range parent.Commands() {
			if c.IsAvailableCommand() {
				names = append(append(names, c.Name()), c.Aliases...)
			}
		}
		otherLength := func(name string) int { return max(len(name)-len(typed), len(typed)-len(name)) }
		slices.SortStableFunc(names, func(a, b string) int { return otherLength(a) - otherLength(b) }) // stauts is status, not stats
		if name := typo.Nearest(typed, names); name != "" {
			return []string{join(g, name)}
		}
	}
	return nil
}

// isSubstitute reports whether a command only names another one.
func isSubstitute(group string, c *cobra.Command) bool { return group == "compose" && c.Hidden }

// unknownFlag matches pflag's errors, of which docker keeps only the text.
var unknownFlag = regexp.MustCompile(`^unknown (?:flag: --|shorthand flag: '(.)' in -)([^\s=]+)`)

// maxFlags is the most flags that are offered for the start of a name.
const maxFlags = 4

// flagHint returns the right form of an unknown flag that is misspelled or comes before its command, or "".
func flagHint(root *cobra.Command, args []string, err error) string {
	match := unknownFlag.FindStringSubmatch(exit.ErrorText(err))
	if match == nil {
		return ""
	}
	letter, name := match[1], match[2]
	cmd := root
	for _, word := range args {
		if sub := cmdtree.Find(cmd, word); sub != nil {
			cmd = sub
		}
	}
	var names, meant []string
	var misplaced string
	collect := func(f *pflag.Flag) {
		switch {
		case letter == "" && f.Name == name:
			misplaced = "--" + name
		case letter != "" && f.Shorthand == letter:
			misplaced = "-" + letter
		case f.Hidden || letter == name:
		case strings.HasPrefix(f.Name, name):
			meant = append(meant, f.Name)
		default:
			names = append(names, f.Name)
		}
	}
	cmd.LocalFlags().VisitAll(collect)
	cmd.InheritedFlags().VisitAll(collect)
	if misplaced != "" {
		return fmt.Sprintf("\nWrite %s after the command:\n  %s %[1]s", misplaced, cmd.CommandPath())
	}
	if near := typo.Nearest(name, names); near != "" && len(meant) == 0 {
		meant = []string{near}
	}
	if len(meant) == 0 || len(meant) > maxFlags {
		return ""
	}
	return "\nDid you mean this?\n  --" + strings.Join(meant, "\n  --")
}
