// SPDX-License-Identifier: BSD-2-Clause

package monitor

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/util/loop"
)

// newStatus returns `satl status`.
func newStatus(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [OPTIONS] [SERVICE|STACK...]",
		Short: "Show what is broken, since when and why",
		Long: "Show what is broken, since when and why.\n\n" +
			"Without SERVICE it shows the cluster, problems first. With SERVICE it adds the\n" +
			"evidence, the last log lines and the last failure. With STACK it shows the\n" +
			"stack's release and all of its services.\n\n" +
			"Exit status:\n" +
			"  0  nothing is broken; services may be updating\n" +
			"  1  a service is down or degraded, a stack is half released, or the cluster\n" +
			"     has a problem\n" +
			"  2  the status cannot be read",
	}
	watching := cmd.Flags().BoolP("watch", "w", false, "Refresh the output every second; JSON has one line for each refresh")
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, services []string) error {
		ctx := cmd.Context()
		s, err := apiclient.FetchStatus(ctx, docker, apiclient.StatusTimeout, services)
		switch {
		case err != nil:
			return err
		case *watching && *format != "":
			return streamStatus(ctx, docker, services, *format, s)
		case *watching:
			return watchStatus(ctx, docker, services, s)
		case *format != "":
			err = output.PrintFormatted(docker.Out(), *format, s)
		default:
			_, err = fmt.Fprint(docker.Out(), statuspage.New(statuspage.ScreenOf(docker.Out()), s, len(services) > 0))
		}
		if err == nil && (len(s.Problems) > 0 || slices.ContainsFunc(s.Services, func(d satl.Diagnosis) bool { return d.State.Broken() })) {
			return cli.StatusError{StatusCode: exit.Broken}
		}
		return err
	}
	return cmd
}

// watchStatus shows s and its successors. While the daemon does not answer, it keeps the last one and marks it as stale.
func watchStatus(ctx context.Context, docker command.Cli, services []string, s satl.Status) error {
	read := time.Now()
	var stale error
	for first := true; ctx.Err() == nil; first = false {
		screen := statuspage.ScreenOf(docker.Out())
		banner := statuspage.Page{Screen: screen}
		if stale != nil {
			banner.Add("", "STALE for "+statuspage.Age(time.Since(read))+": "+exit.ErrorText(stale))
			if screen.Height > len(banner.Lines) {
				screen.Height -= len(banner.Lines)
			}
		}
		banner.Lines = append(banner.Lines, statuspage.New(screen, s, len(services) > 0).Lines...)
		if err := statuspage.Redraw(docker.Out(), banner.Cut().String(), first); err != nil || !loop.Sleep(ctx, statuspage.WatchInterval) {
			return err
		}
		var next satl.Status
		if next, stale = apiclient.FetchStatus(ctx, docker, apiclient.WatchTimeout, services); stale == nil {
			s, read = next, time.Now()
		}
	}
	return nil
}

// streamStatus prints s and its successors for programs. It prints no stale one: errors go to stderr.
func streamStatus(ctx context.Context, docker command.Cli, services []string, format string, s satl.Status) error {
	for stale := error(nil); ctx.Err() == nil; s, stale = apiclient.FetchStatus(ctx, docker, apiclient.WatchTimeout, services) {
		var err error
		switch {
		case stale != nil:
			output.PrintLine(docker.Err(), "satl: %s", exit.ErrorText(stale))
		case format == formatter.JSONFormatKey:
			err = json.NewEncoder(docker.Out()).Encode(s)
		default:
			err = output.PrintFormatted(docker.Out(), format, s)
		}
		if err != nil || !loop.Sleep(ctx, statuspage.WatchInterval) {
			return err
		}
	}
	return nil
}
