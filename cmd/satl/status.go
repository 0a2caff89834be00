// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/formatter"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/internal/util/loop"
)

// The exit statuses of `satl status`.
const (
	exitBroken  = 1
	exitUnknown = 2
)

// How long a request for the status may take. A watch gives up sooner, to say that it is stale.
const (
	statusTimeout = 30 * time.Second
	watchTimeout  = 3 * time.Second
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
	format := formatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, services []string) error {
		ctx := cmd.Context()
		s, err := fetchStatus(ctx, docker, statusTimeout, services)
		switch {
		case err != nil:
			return err
		case *watching && *format != "":
			return streamStatus(ctx, docker, services, *format, s)
		case *watching:
			return watchStatus(ctx, docker, services, s)
		case *format != "":
			err = printFormatted(docker.Out(), *format, s)
		default:
			_, err = fmt.Fprint(docker.Out(), statusPage(screenOf(docker.Out()), s, len(services) > 0))
		}
		if err == nil && (len(s.Problems) > 0 || slices.ContainsFunc(s.Services, func(d satl.Diagnosis) bool { return d.State.Broken() })) {
			return cli.StatusError{StatusCode: exitBroken}
		}
		return err
	}
	return cmd
}

// statusError gives an error of `satl status` an exit status that scripts cannot mistake for a broken service.
func statusError(err error) error {
	if errorText(err) == "" || errors.As(err, new(cli.StatusError)) {
		return err
	}
	return cli.StatusError{StatusCode: exitUnknown, Status: err.Error()}
}

// fetchStatus returns the status of the cluster with the given services, or with all.
func fetchStatus(ctx context.Context, docker command.Cli, timeout time.Duration, services []string) (s satl.Status, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("no answer within %s", timeout))
	defer cancel()
	err = call(ctx, docker, http.MethodGet, "/status?"+url.Values{"service": services}.Encode(), nil, &s)
	return s, err
}

// watchStatus shows s and its successors. While the daemon does not answer, it keeps the last one and marks it as stale.
func watchStatus(ctx context.Context, docker command.Cli, services []string, s satl.Status) error {
	read := time.Now()
	var stale error
	for first := true; ctx.Err() == nil; first = false {
		screen := screenOf(docker.Out())
		banner := page{screen: screen}
		if stale != nil {
			banner.add("", "STALE for "+age(time.Since(read))+": "+errorText(stale))
			if screen.height > len(banner.lines) {
				screen.height -= len(banner.lines)
			}
		}
		banner.lines = append(banner.lines, statusPage(screen, s, len(services) > 0).lines...)
		if err := redraw(docker.Out(), banner.cut().String(), first); err != nil || !loop.Sleep(ctx, watchInterval) {
			return err
		}
		var next satl.Status
		if next, stale = fetchStatus(ctx, docker, watchTimeout, services); stale == nil {
			s, read = next, time.Now()
		}
	}
	return nil
}

// streamStatus prints s and its successors for programs. It prints no stale one: errors go to stderr.
func streamStatus(ctx context.Context, docker command.Cli, services []string, format string, s satl.Status) error {
	for stale := error(nil); ctx.Err() == nil; s, stale = fetchStatus(ctx, docker, watchTimeout, services) {
		var err error
		switch {
		case stale != nil:
			printLine(docker.Err(), "satl: %s", errorText(stale))
		case format == formatter.JSONFormatKey:
			err = json.NewEncoder(docker.Out()).Encode(s)
		default:
			err = printFormatted(docker.Out(), format, s)
		}
		if err != nil || !loop.Sleep(ctx, watchInterval) {
			return err
		}
	}
	return nil
}
