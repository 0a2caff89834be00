// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/labelflag"
	"satld/cmd/satl/internal/output"
	"satld/internal/util/escape"
)

// unsentSpec is the error of a request that a dryCli has not sent.
type unsentSpec struct{ spec swarm.ServiceSpec }

func (*unsentSpec) Error() string { return "not sent" }

// dryCli is docker's command line with a client that neither creates nor updates a service.
type dryCli struct{ command.Cli }

func (c dryCli) Client() client.APIClient { return dryClient{c.Cli.Client()} }

type dryClient struct{ client.APIClient }

func (dryClient) ServiceCreate(_ context.Context, spec swarm.ServiceSpec, _ swarm.ServiceCreateOptions) (swarm.ServiceCreateResponse, error) {
	return swarm.ServiceCreateResponse{}, &unsentSpec{spec}
}

func (dryClient) ServiceUpdate(_ context.Context, _ string, _ swarm.Version, spec swarm.ServiceSpec, _ swarm.ServiceUpdateOptions) (swarm.ServiceUpdateResponse, error) {
	return swarm.ServiceUpdateResponse{}, &unsentSpec{spec}
}

// probeFlags are the flags of `service update` that change a task's probes.
type probeFlags struct {
	update *cobra.Command // which owns them
	flags  []*pflag.Flag
}

// labelLists are the flags for labels that have none of their own, such as headers.
var labelLists = []string{"container-label-add", "container-label-rm"}

func newProbeFlags(docker command.Cli) probeFlags {
	p := probeFlags{update: cmdtree.Find(service.NewServiceCommand(dryCli{docker}), "update")}
	labelflag.Take(p.update, docker)
	p.update.Flags().VisitAll(func(f *pflag.Flag) {
		ofService := slices.ContainsFunc(labelflag.ServiceFlags, func(l labelflag.Flag) bool { return l.Name == f.Name && l.Service })
		if (strings.HasPrefix(f.Name, "health-") || strings.HasPrefix(f.Name, "ready-")) && !ofService || slices.Contains(labelLists, f.Name) {
			p.flags = append(p.flags, f)
		}
	})
	return p
}

func (p probeFlags) given() bool {
	return slices.ContainsFunc(p.flags, func(f *pflag.Flag) bool { return f.Changed })
}

// apply returns the spec that an update of a service with the flags would send, or nil if there are none.
func (p probeFlags) apply(ctx context.Context, name string) (*swarm.ServiceSpec, error) {
	if !p.given() {
		return nil, nil
	}
	for _, flag := range labelLists {
		for _, label := range p.update.Flags().Lookup(flag).Value.(interface{ GetSlice() []string }).GetSlice() {
			if !strings.HasPrefix(label, labelflag.HealthPrefix) && !strings.HasPrefix(label, labelflag.ReadyPrefix) {
				return nil, fmt.Errorf("--%s %s: the labels of probes begin with %s or %s", flag, label, labelflag.HealthPrefix, labelflag.ReadyPrefix)
			}
		}
	}
	p.update.SetContext(ctx)
	err := p.update.RunE(p.update, []string{name})
	if unsent := new(unsentSpec); errors.As(err, &unsent) {
		return &unsent.spec, nil
	}
	return nil, err
}

// newTry returns `satl health try`. It shares --format with health.
func newTry(docker command.Cli, health *cobra.Command, format *string) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "try [OPTIONS] SERVICE",
		Short: "Run a probe once against a service's tasks, without changing their health",
		Long: "Run a probe once against a service's tasks, without changing their health.\n\n" +
			"The options change the service's probes as in 'satl service update', but nothing is stored.\n" +
			fmt.Sprintf("At most %d tasks are probed, first those that get no traffic.\n\n", satl.MaxTrialTasks) +
			"Exit status:\n" +
			"  0  every probe passed\n" +
			"  1  a probe failed\n" +
			"  2  none failed, but a task could not be probed, or there was another error",
		Example: `  satl health try web
  satl health try web --health-http /ready --health-port 8080
  satl health try db --task db.1 --ready-cmd pg_isready`,
	}
	probes := newProbeFlags(docker)
	for _, f := range probes.flags {
		cmd.Flags().AddFlag(f)
	}
	tasks := cmd.Flags().StringSlice("task", nil, "Probe only this task, such as web.1 or an ID; can be repeated")
	cmd.Flags().AddFlag(health.Flags().Lookup("format"))
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		var err error
		health.Flags().VisitAll(func(f *pflag.Flag) {
			if f.Name != "format" && f.Value.String() != f.DefValue {
				err = fmt.Errorf("satl: --%s is an option of 'satl health', not of 'satl health try'", f.Name)
			}
		})
		return exit.StatusError(cmp.Or(err, cli.ExactArgs(1)(cmd, args)))
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return exit.StatusError(tryProbes(cmd.Context(), docker, args[0], probes, *tasks, *format))
	}
	return cmd
}

func tryProbes(ctx context.Context, docker command.Cli, name string, probes probeFlags, tasks []string, format string) error {
	spec, err := probes.apply(ctx, name)
	if err != nil {
		return err
	}
	var trial satl.Trial
	if err := apiclient.Call(ctx, docker, http.MethodPost, apiclient.ObjectPath("services", name, "/health/try"), satl.TryProbes{Spec: spec, Tasks: tasks}, &trial); err != nil {
		return err
	}
	for _, warning := range trial.Warnings {
		output.PrintLine(docker.Err(), "WARNING: %s", warning)
	}
	if format == "" {
		printTrial(docker.Out(), trial)
	} else if err := output.PrintFormatted(docker.Out(), format, trial); err != nil {
		return err
	}
	switch failed, untried := countTrial(trial); {
	case failed > 0:
		return cli.StatusError{StatusCode: exit.Broken}
	case untried > 0:
		return cli.StatusError{StatusCode: exit.Unknown}
	}
	return nil
}

// countTrial returns how many tasks have failed a probe, and how many were not probed.
func countTrial(trial satl.Trial) (failed, untried int) {
	for _, t := range trial.Tasks {
		if t.Error != "" {
			untried++
		} else if slices.ContainsFunc(t.Probes, func(p satl.ProbeTrial) bool { return !p.Passed }) {
			failed++
		}
	}
	return failed, untried
}

// printTrial prints each probe with its results. Tasks differ in their probes if they inherit them from their images.
func printTrial(out io.Writer, trial satl.Trial) {
	var titles []string
	results := make(map[string]string)
	add := func(title string, t satl.TaskTrial, result, text string) {
		if results[title] == "" {
			titles = append(titles, title)
		}
		results[title] += fmt.Sprintf("  %s: %s\n", output.Printable(trialTask(t)), output.Printable(result))
		for line := range strings.Lines(strings.TrimSpace(escape.Text(text))) {
			results[title] += strings.TrimRight("      "+line, " \t\r\n") + "\n"
		}
	}
	for _, t := range trial.Tasks {
		for _, p := range t.Probes {
			name := "Probe"
			if p.Readiness {
				name = "Readiness probe"
			}
			add(fmt.Sprintf("%s: %s; timeout %v", name, output.Printable(p.Text), p.Timeout), t, trialResult(p), p.Output)
		}
	}
	for _, t := range trial.Tasks {
		if t.Error != "" {
			add("Not probed:", t, t.Error, "")
		}
	}
	for _, title := range titles {
		fmt.Fprintf(out, "%s\n%s\n", title, results[title])
	}
	failed, untried := countTrial(trial)
	fmt.Fprintf(out, "%s: %d of %s passed\n", output.Printable(trial.Name), len(trial.Tasks)-failed-untried, output.Plural(len(trial.Tasks), "task"))
	if trial.Omitted > 0 {
		fmt.Fprintf(out, "%s left out: at most %d are probed at a time; choose others with --task\n", output.Plural(trial.Omitted, "more task"), satl.MaxTrialTasks)
	}
}

// trialTask names a task, with what may explain its result: "web.2 on n1 (starting)".
func trialTask(t satl.TaskTrial) string {
	var notes []string
	if state, _, _ := strings.Cut(t.Why, ":"); state != "" {
		state, _, _ = strings.Cut(state, " (")
		notes = append(notes, state)
	}
	if t.Outdated {
		notes = append(notes, "earlier version")
	}
	name := t.Name + " on " + cmp.Or(t.Node, output.ShortID(t.NodeID))
	if len(notes) == 0 {
		return name
	}
	return name + " (" + strings.Join(notes, ", ") + ")"
}

// trialResult describes an attempt: "failed in 3ms (phase: connect)".
func trialResult(p satl.ProbeTrial) string {
	took := p.Duration.Round(time.Millisecond).String()
	if p.Duration < time.Millisecond {
		took = "<1ms"
	}
	if p.Passed {
		return "passed in " + took
	}
	if p.Outcome == "" && p.ExitCode > 0 {
		return fmt.Sprintf("failed in %s (phase: %s, code %d)", took, p.Phase, p.ExitCode)
	}
	return fmt.Sprintf("failed in %s (phase: %s)", took, p.Phase)
}
