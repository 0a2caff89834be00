// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"maps"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
)

// completeFromProject makes the commands of `satl compose` complete the project's services, where their usage has one.
func completeFromProject(group *cobra.Command, docker command.Cli, o *compose.Options) {
	for _, c := range group.Commands() {
		c.ValidArgsFunction = func(cmd *cobra.Command, args []string, typed string) ([]string, cobra.ShellCompDirective) {
			switch {
			case strings.Contains(c.Use, "[SERVICE...]"), strings.Contains(c.Use, " SERVICE ") && len(args) == 0:
				return offer(projectServices(cmd, docker, *o), "", args, typed)
			case strings.Contains(c.Use, "[SERVICE:]"):
				if names, directive := offer(projectServices(cmd, docker, *o), ":", nil, typed); typed != "" && len(names) > 0 {
					return names, directive
				}
				return nil, cobra.ShellCompDirectiveDefault // files
			}
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
	}
}

// projectServices returns the services of all profiles in the files, or without valid files those that are deployed.
func projectServices(cmd *cobra.Command, docker command.Cli, o compose.Options) (names []string) {
	source, err := findQuietly(o)
	if err != nil {
		return nil
	}
	p, err := loadQuietly(cmd.Context(), source)
	if err != nil {
		return slices.Collect(maps.Keys(readNames(cmd.Context(), docker, source.Name).short))
	}
	for _, s := range p.Stack.Services {
		names = append(names, s.Name)
	}
	return append(names, p.Model().DisabledServiceNames()...)
}

// offer returns the names that continue what is typed, each with a suffix that the user goes on after.
func offer(names []string, suffix string, given []string, typed string) (offered []string, _ cobra.ShellCompDirective) {
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if strings.HasPrefix(name+suffix, typed) && !slices.Contains(given, name) {
			offered = append(offered, name+suffix)
		}
	}
	if suffix != "" {
		return offered, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}
	return offered, cobra.ShellCompDirectiveNoFileComp
}
