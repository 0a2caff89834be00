// SPDX-License-Identifier: BSD-2-Clause

// Package health implements the commands about probes and readiness: `satl health`, `ready` and `unready`.
package health

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/util/loop"
)

// AddCommands adds `satl health`, `ready` and `unready`, and the health details of `service inspect`.
func AddCommands(root *cobra.Command, docker command.Cli) {
	health := newHealth(docker)
	health.SetUsageTemplate(cmdtree.UsageWithArgs.Replace(root.UsageTemplate()))
	root.AddCommand(health, newReady(docker), newUnready(docker))
	addHealthDetails(root, docker)
}

// newHealth returns `satl health`.
func newHealth(docker command.Cli) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health [OPTIONS] SERVICE",
		Short: "Show the health of a service's tasks, and why a task gets no traffic",
		Long: "Show the health of a service's tasks, and why a task gets no traffic.\n\n" +
			"Exits with status 1 if fewer tasks get traffic than desired.",
		Args: cli.ExactArgs(1),
	}
	watch := cmd.Flags().BoolP("watch", "w", false, "Refresh the output every second")
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only display task IDs")
	noTrunc := cmd.Flags().Bool("no-trunc", false, "Don't truncate output")
	format := output.FormatFlag(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		show := func(out io.Writer, h satl.Health) error {
			switch {
			case *quiet:
				for _, t := range h.Tasks {
					fmt.Fprintln(out, t.ID)
				}
				return nil
			case *format != "":
				return output.PrintFormatted(out, *format, h)
			}
			return printHealth(out, statuspage.ScreenOf(docker.Out()), h, *noTrunc, time.Now())
		}
		fetch := func(ctx context.Context) (h satl.Health, err error) {
			err = apiclient.Call(ctx, docker, http.MethodGet, apiclient.ObjectPath("services", args[0], "/health"), nil, &h)
			return h, err
		}
		if *watch {
			return watchHealth(cmd.Context(), docker, fetch, show)
		}
		h, err := fetch(cmd.Context())
		if err != nil {
			return err
		}
		if err := show(docker.Out(), h); err != nil {
			return err
		}
		if h.Serving < h.Desired {
			return cli.StatusError{StatusCode: 1}
		}
		return nil
	}
	cmd.AddCommand(newExplain(docker), newTry(docker, cmd, format))
	return cmd
}

// UnshadowService makes `satl health NAME` work for a service that has the name of a subcommand. Each of these needs an
// argument, so a command line is not theirs if it has only that name and options of health.
func UnshadowService(health *cobra.Command, args []string) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.AddFlagSet(health.LocalFlags())
	if flags.ParseAll(args, func(*pflag.Flag, string) error { return nil }) != nil || flags.NArg() != 1 {
		return
	}
	i := slices.IndexFunc(health.Commands(), func(c *cobra.Command) bool { return c.Name() == flags.Arg(0) })
	if i < 0 {
		return
	}
	sub, show := health.Commands()[i], health.RunE
	usage := sub.ValidateArgs(nil)
	health.RemoveCommand(sub)
	health.RunE = func(cmd *cobra.Command, args []string) error {
		if err := show(cmd, args); !errdefs.IsNotFound(err) {
			return err
		}
		return usage // there is no such service, so the argument was forgotten
	}
}

// watchHealth shows the table every second until ctx ends.
func watchHealth(ctx context.Context, docker command.Cli, fetch func(context.Context) (satl.Health, error), show func(io.Writer, satl.Health) error) error {
	for first := true; ; first = false {
		h, err := fetch(ctx)
		if err != nil {
			return err
		}
		var text strings.Builder
		if err := show(&text, h); err != nil {
			return err
		}
		if err := statuspage.Redraw(docker.Out(), text.String(), first); err != nil || !loop.Sleep(ctx, statuspage.WatchInterval) {
			return err
		}
	}
}

// narrowHealth keeps the reasons, and gives up the details of the probes.
var narrowHealth = []output.Narrowing{
	output.ReasonsBelow("SERVING"), output.ReasonsBelow("LAST PROBE"), output.Drop("TASK"), output.Drop("NEXT"), output.Drop("STREAK"),
	output.Below("LAST PROBE"), output.Below("NODE"), output.Below("STATE"),
}

// printHealth prints the table of a service's tasks, its problem and its last failure.
func printHealth(out io.Writer, s statuspage.Screen, h satl.Health, noTrunc bool, now time.Time) error {
	top := statuspage.Page{Screen: s}
	summary := fmt.Sprintf("%s: %d of %s serving", h.Name, min(h.Serving, h.Desired), output.Plural(int(h.Desired), "task"))
	if h.FailingOpen {
		summary += ", failing open: no task is healthy, so all running tasks get traffic"
	}
	top.Add("", summary)
	if h.Budget.Text != "" {
		top.Add("restarts: ", h.Budget.Text)
	}
	if !h.Probed {
		top.Add("no probe: ", "a task serves as soon as it runs")
	}
	table := output.NewTable("TASK", "NAME", "NODE", "STATE", "HEALTH", "STREAK", "LAST PROBE", "NEXT", "SERVING")
	for _, t := range h.Tasks {
		id, serving := output.ShortID(t.ID), "yes"
		if noTrunc {
			id = t.ID
		}
		if t.Standby {
			serving = "no: stands by until it is promoted"
		} else if !t.Serving {
			serving = "no: " + output.Clip(t.Why, 60, noTrunc)
		}
		name := t.Name
		if t.Canary {
			name += " (canary)"
		}
		table.Add(id, name, cmp.Or(t.Node, "-"), t.State+" "+output.Brief(now.Sub(t.Since)),
			verdict(t), streak(t), output.Clip(lastProbe(t, now), 40, noTrunc), nextProbe(t, now), serving)
		if r := t.Readiness; r != nil {
			r.Why = t.Why
			table.Add("", "  readiness", "", "", verdict(*r), streak(*r), output.Clip(lastProbe(*r, now), 40, noTrunc), nextProbe(*r, now), "")
		}
	}
	width := s.Width
	if noTrunc {
		width = 0
	}
	top.Lines = append(top.Lines, strings.TrimSuffix(table.Text(width, narrowHealth...), "\n"))
	for _, t := range h.Tasks {
		if t.Flapping != "" {
			top.Add("", t.Name+": "+t.Flapping)
		}
	}
	if _, err := fmt.Fprint(out, top); err != nil {
		return err
	}
	d, p := h.Diagnosis, statuspage.Page{Screen: s}
	if d.Problem != nil {
		p.Add("", statuspage.StateInSentence(d, now)+":")
		p.AddProblem(d.Problem)
	} else if d.Canaries != nil {
		p.Add("", d.Summary)
	}
	p.AddNotes(d.Notes)
	if p.AddLastFailure(d, now); len(p.Lines) == 0 {
		return nil
	}
	_, err := fmt.Fprint(out, "\n", p)
	return err
}

// verdict returns the HEALTH column.
func verdict(t satl.TaskHealth) string {
	if word := map[string]string{"healthy": "ready", "unhealthy": "not ready"}[t.Verdict]; t.OfReadiness && word != "" {
		return word
	}
	return t.Verdict
}

// streak returns the STREAK column: the number of failures in a row, and after how many
// the task is withdrawn and replaced, such as "2/5/30". A task that is returning has its passes.
func streak(t satl.TaskHealth) string {
	if t.Verdict == "none" || strings.HasPrefix(t.Verdict, "unknown") {
		return "-"
	}
	if t.Passes > 0 {
		return fmt.Sprintf("%d/%d passes", t.Passes, t.ReturnAfter)
	}
	thresholds := []string{}
	for _, n := range []int{t.UnrouteAfter, t.ReplaceAfter} {
		if n > 0 && (len(thresholds) == 0 || strconv.Itoa(n) != thresholds[0]) {
			thresholds = append(thresholds, strconv.Itoa(n))
		}
	}
	return strings.Join(append([]string{strconv.Itoa(t.FailingStreak)}, thresholds...), "/")
}

func lastProbe(t satl.TaskHealth, now time.Time) string {
	if len(t.Log) == 0 {
		return "-"
	}
	last := t.Log[len(t.Log)-1]
	ago := output.Brief(now.Sub(last.End)) + " ago"
	if last.ExitCode == 0 {
		return "passed " + ago
	}
	return strings.TrimSuffix("failed "+ago+": "+output.Printable(last.Output), ": ")
}

func nextProbe(t satl.TaskHealth, now time.Time) string {
	switch {
	case t.Late > 0:
		return output.Brief(t.Late) + " late"
	case t.NextProbe != nil:
		return output.Brief(t.NextProbe.Sub(now))
	case t.Verdict == "none", strings.HasPrefix(t.Verdict, "unknown"), len(t.Log) == 0, strings.HasPrefix(t.Why, "stopping"):
		return "-"
	}
	return "running"
}
