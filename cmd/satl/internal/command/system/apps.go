// SPDX-License-Identifier: BSD-2-Clause

package system

import (
	"net/http"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
)

// newApps returns `satl apps`.
func newApps(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apps [OPTIONS] [NAME]",
		Short: "Show the health of applications (stacks and compose projects)",
		Long: "Show the health of applications (stacks and compose projects).\n\n" +
			"With NAME, exits with status 1 if that application is not healthy.",
		Args: cli.RequiresMaxArgs(1),
	}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display names; with NAME, display nothing")
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) == 1 {
			return showApp(cmd, docker, args[0], *quiet, *format)
		}
		var apps []satl.App
		if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, "/apps", nil, &apps); err != nil {
			return err
		}
		switch {
		case *quiet:
			for _, a := range apps {
				output.PrintCells(docker.Out(), a.Name)
			}
			return nil
		case *format != "":
			return output.PrintFormatted(docker.Out(), *format, apps)
		}
		table := output.NewTable("NAME", "HEALTHY", "GATED", "CHECKED", "WHY")
		for _, a := range apps {
			table.Add(a.Name, yesNo(a.Healthy), yesNo(a.Gated), checked(a, time.Now()), output.Printable(a.Rule))
		}
		return table.Print(docker.Out(), output.WrapLast(), output.Below("WHY"), output.Drop("CHECKED"))
	}
	return cmd
}

func showApp(cmd *cobra.Command, docker command.Cli, name string, quiet bool, format string) error {
	var a satl.App
	if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, apiclient.ObjectPath("apps", name, ""), nil, &a); err != nil {
		return err
	}
	switch {
	case quiet:
	case format != "":
		if err := output.PrintFormatted(docker.Out(), format, a); err != nil {
			return err
		}
	default:
		verdict := "healthy"
		if !a.Healthy {
			verdict = "not healthy"
		}
		output.PrintLine(docker.Out(), "%s: %s (%s), checked %s", a.Name, verdict, a.Rule, checked(a, time.Now()))
	}
	if !a.Healthy {
		return cli.StatusError{StatusCode: 1}
	}
	return nil
}

// checked returns how long ago the verdict was reached.
func checked(a satl.App, now time.Time) string {
	if a.Checked.IsZero() {
		return "not yet"
	}
	return output.Brief(now.Sub(a.Checked)) + " ago"
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
