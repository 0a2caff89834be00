// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/labelflag"
	"satld/cmd/satl/internal/output"
)

// notInSpec are the flags of service create that do not change the spec.
var notInSpec = []string{"detach", "quiet", "with-registry-auth", "no-resolve-image"}

// newExplain returns `satl health explain`. It takes all flags of service create,
// and creates nothing.
func newExplain(docker command.Cli) *cobra.Command {
	cmd := cmdtree.Find(service.NewServiceCommand(dryCli{docker}), "create")
	cmd.Parent().RemoveCommand(cmd)
	labelflag.Take(cmd, docker)
	cmd.Use = "explain SERVICE | OPTIONS IMAGE [COMMAND] [ARG...]"
	cmd.Short = "Show how fast a healthcheck detects a dead task, and compare settings"
	cmd.Long = cmd.Short + `.

Name an existing service. To try out a healthcheck before you deploy it, pass the
options, image and command of 'satl service create' instead; nothing is created.`
	cmd.Example = `  satl health explain web
  satl health explain -p 8080:80 --health-http /health --health-interval 5s IMAGE`
	format := output.FormatFlag(cmd)
	for _, name := range notInSpec {
		if f := cmd.Flags().Lookup(name); f != nil {
			f.Hidden = true
		}
	}
	inner := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var e satl.Explanation
		if NamesService(cmd, args) {
			var s satl.Service
			err := apiclient.Call(cmd.Context(), docker, http.MethodGet, apiclient.ObjectPath("services", args[0], ""), nil, &s)
			if errdefs.IsNotFound(err) {
				return fmt.Errorf("%w\nTo try out a healthcheck, pass options and an image, as for 'satl service create'.", err) //nolint:staticcheck // shown to the user
			}
			if err != nil {
				return err
			}
			e = s.Explain
		} else {
			err := inner(cmd, args)
			unsent, ok := errors.AsType[*unsentSpec](err)
			if !ok {
				return err
			}
			if err := apiclient.Call(cmd.Context(), docker, http.MethodPost, "/health/explain", unsent.spec, &e); err != nil {
				return err
			}
		}
		if *format != "" {
			return output.PrintFormatted(docker.Out(), *format, e)
		}
		return printExplanation(docker.Out(), docker.Err(), e)
	}
	return cmd
}

// NamesService reports whether the arguments of `health explain` name a service. Otherwise they describe
// a new one, with flags or with a command after the image.
func NamesService(cmd *cobra.Command, args []string) bool {
	flags := false
	cmd.Flags().Visit(func(f *pflag.Flag) { flags = flags || f.Name != "format" })
	return !flags && len(args) == 1 && args[0] != ""
}

// printExplanation prints settings, time bounds and the table of other settings to
// out, and warnings to errs.
func printExplanation(out, errs io.Writer, e satl.Explanation) error {
	for _, warning := range e.Warnings {
		output.PrintLine(errs, "WARNING: %s", warning)
	}
	var settings output.Table
	line := func(what, format string, args ...any) { settings.Add(what, fmt.Sprintf(format, args...)) }
	if e.Probe == nil || e.Bounds == nil {
		output.PrintWrapped(out, "No probe: ", "a task gets traffic as soon as its process runs, until the process exits.")
	} else {
		explainProbes(line, e)
	}
	explainLabels(line, e)
	if err := settings.Print(out, output.WrapLast()); err != nil {
		return err
	}
	if err := printSettings(out, e.Settings); err != nil || len(e.Table) < 2 {
		return err
	}
	fmt.Fprintln(out)
	const worstCase = "WORST CASE OUT OF THE POOL"
	table := output.NewTable("SETTINGS", "INTERVAL", "TIMEOUT", "RETRIES", "SUSTAINED FAILURE NEEDED", worstCase)
	for _, r := range e.Table {
		table.Add(r.Setting, r.Interval.String(), r.Timeout.String(), fmt.Sprint(r.Retries), r.Sustained.String(), r.Text)
	}
	if err := table.Print(out, output.Below(worstCase), output.Below("SUSTAINED FAILURE NEEDED")); err != nil {
		return err
	}
	fmt.Fprintln(out, "\nMore retries tolerate slow tasks; a shorter interval detects dead ones sooner.")
	return nil
}

// printSettings prints the effective values with their origins.
func printSettings(out io.Writer, settings []satl.Setting) error {
	if len(settings) == 0 { // an earlier release
		return nil
	}
	fmt.Fprintln(out)
	table := output.NewTable("SETTING", "VALUE", "FROM")
	for _, s := range settings {
		table.Add(s.Name, output.Printable(s.Value), string(s.Origin))
	}
	return table.Print(out)
}

// lineFunc prints one row of an explanation.
type lineFunc func(what, format string, args ...any)

func explainProbes(line lineFunc, e satl.Explanation) {
	p, b := e.Probe, e.Bounds
	explainProbe(line, p, e.Readiness != nil)
	if ready := e.Readiness; ready != nil && e.ReadinessBounds != nil {
		explainProbe(line, ready, true)
		line("Worst case not ready", "%s", e.ReadinessBounds.OutOfPoolText)
	}
	if p.Action != "none" {
		if b.Early {
			line("First traffic", "as soon as it listens and passes, or else %v after the start", b.FirstPass)
		} else {
			line("First traffic", "%v after the start, at the earliest", b.FirstPass)
		}
		line("Start that never passes", "%s", startLimit(b.StartFailed))
		line("Sustained failure needed", "%v", b.Sustained)
	}
	line("Worst case out of the pool", "%s", b.OutOfPoolText)
	line("Worst case stopped", "%s", b.ReplacedText)
	if b.DrainBound > b.Drain {
		line("Drain", "before a planned stop, until clients have left, at most %v", b.DrainBound)
	} else if b.Drain > 0 {
		line("Drain", "%v between withdrawal from traffic and a planned stop", b.Drain)
	}
}

// explainProbe prints what a probe does. paired says whether the task has two.
func explainProbe(line lineFunc, p *satl.Probe, paired bool) {
	name, verdict := "Probe", "Unhealthy"
	if p.Readiness {
		name, verdict = "Readiness probe", "Not ready"
	} else if paired {
		name = "Liveness probe"
	}
	line(name, "%s", output.Printable(p.Text))
	if p.Profile != "docker" {
		line("Profile", "%s", p.Profile)
	}
	line("Runs", "every %v, timeout %v; first after %v, then every %v until the first pass", p.Interval, p.Timeout, p.First, p.StartInterval)
	switch {
	case p.Action == "none":
		line(verdict, "reported, without consequences")
	case p.ReplaceAfter == 0:
		line(verdict, "after %d failures in a row: out of traffic until it passes, never replaced", p.UnrouteAfter)
	case p.ReplaceAfter > p.UnrouteAfter:
		line(verdict, "after %d failures in a row: out of traffic until it passes; after %d: replaced", p.UnrouteAfter, p.ReplaceAfter)
	default:
		line(verdict, "after %d failures in a row: out of traffic and replaced", p.UnrouteAfter)
	}
	if p.ReturnAfter > 1 {
		line("Returns", "after %d passes in a row", p.ReturnAfter)
	}
}

// explainLabels prints the settings that do not belong to a probe.
func explainLabels(line lineFunc, e satl.Explanation) {
	if len(e.Requires) > 0 {
		line("Requires", "%s: while one is down, failing tasks are only withdrawn, and spend no budget", output.Printable(strings.Join(e.Requires, ", ")))
	}
	if len(e.StopCommand) > 0 {
		line("Stop command", "%q, before the stop signal and within the grace period", e.StopCommand)
	}
	if b := e.Backoff; b != nil {
		line("Restart delay", "%v, doubling up to %v; reset when a task has run for %v", b.Delay, b.Max, b.ResetAfter)
	}
	c := e.Canaries
	if c == nil {
		return
	}
	count, traffic, promotion := strconv.Itoa(c.Count), "with their share of the traffic", "by satl service promote"
	if c.Count == 0 {
		count = "one per slot"
	}
	if c.Standby {
		traffic = "without traffic"
	}
	if c.PromoteAfter > 0 {
		promotion = fmt.Sprintf("after %v without a failed probe", c.PromoteAfter)
	}
	line("Canaries", "%s, %s; promoted %s", count, traffic, promotion)
}

// startLimit describes when a start is given up; 0 means never.
func startLimit(d time.Duration) string {
	if d == 0 {
		return "never given up"
	}
	return fmt.Sprintf("given up after %v at most", d)
}
