// SPDX-License-Identifier: BSD-2-Clause

package stack

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	units "github.com/docker/go-units"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/output"
)

// NewVersions returns `versions` for a stack or project.
func NewVersions(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{Use: "versions [OPTIONS]", Short: "List the releases, and what each has changed"}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display the numbers of the releases")
	format := cmd.Flags().String("format", "", "Print 'json', or a Go template for each release") // -f names a Compose file
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		releases, err := deployment.NewDaemon(docker).Releases(cmd.Context(), args[0])
		if err != nil {
			return err
		}
		slices.Reverse(releases)
		if !*quiet && *format == "" {
			return printReleases(docker.Out(), args[0], releases, time.Now())
		}
		if !*quiet && *format == formatter.JSONFormatKey {
			return output.PrintFormatted(docker.Out(), *format, releases)
		}
		for _, r := range releases {
			if *quiet {
				fmt.Fprintln(docker.Out(), r.Number)
			} else if err := output.PrintFormatted(docker.Out(), *format, r); err != nil {
				return err
			}
		}
		return nil
	}
	return cmd
}

func printReleases(out io.Writer, stack string, releases []satl.Release, now time.Time) error {
	table := output.NewTable("RELEASE", "CREATED", "STATE", "OUTCOME", "CHANGES")
	for _, r := range releases {
		created, state := "-", "-"
		if !r.CreatedAt.IsZero() {
			created = units.HumanDuration(now.Sub(r.CreatedAt)) + " ago"
		}
		if r.Current {
			state = "current"
		} else if r.Target {
			state = "rollback target"
		}
		table.Add(fmt.Sprint(r.Number), created, state, string(r.Outcome), releaseChanges(stack, r))
	}
	if err := table.Print(out, output.WrapLast(), output.Below("CHANGES"), output.Drop("CREATED")); err != nil {
		return err
	}
	for _, r := range releases {
		if r.Reason != "" {
			fmt.Fprintln(out)
			output.PrintWrapped(out, fmt.Sprintf("release %d: ", r.Number), r.Reason)
		}
	}
	return nil
}

// releaseChanges lists each change once, with the services that have it: "web, worker: image shop:1 -> shop:2".
func releaseChanges(stack string, r satl.Release) string {
	var changes []string
	names := map[string][]string{}
	note := func(service, change string) {
		if names[change] == nil {
			changes = append(changes, change)
		}
		names[change] = append(names[change], strings.TrimPrefix(service, stack+"_"))
	}
	for _, s := range r.Services {
		for _, change := range s.Changes {
			note(s.Name, change)
		}
	}
	for _, name := range r.Removed {
		note(name, "removed")
	}
	var parts []string
	if r.Returns != 0 {
		parts = append(parts, fmt.Sprint("rollback to ", r.Returns))
	}
	for _, change := range changes {
		parts = append(parts, strings.Join(names[change], ", ")+": "+change)
	}
	return cmp.Or(strings.Join(parts, "; "), "-")
}
