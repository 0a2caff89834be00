// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/statuspage"
	"satld/internal/host/display"
	"satld/internal/model/rolloutstate"
)

// resultWidth is that of the longest result.
const resultWidth = len(satl.ResultCompleted)

// summarize prints a line for each service, with the causes of failures, and returns an error unless all have succeeded.
func (w *deployWatch) summarize(ctx context.Context) error {
	summary, width := statuspage.Page{Screen: statuspage.ScreenOf(w.Docker.Out())}, 0
	for _, s := range w.services {
		width = max(width, len(s.Name))
	}
	add := func(name, result string, tone display.Tone, text string) {
		summary.Add(fmt.Sprintf("%-*s  %s%*s  ", width, name, display.Of(w.Docker.Out()).Paint(tone, result), max(resultWidth-len(result), 0), ""), text)
	}
	obstacles, err := w.unrouted(ctx)
	w.outage = cmp.Or(w.outage, err)
	var bad []string
	late, serving, firewalled := false, w.diagnoses(ctx), map[string]*satl.Problem{}
	for _, s := range w.services {
		if o := converge.Concerning(obstacles, s.Name); o != nil {
			add(s.Name, "blocked", display.Bad, o.Cause)
			continue
		}
		if d := serving[s.Name]; d.Has(satl.FirewallDrops) {
			firewalled[s.Name] = d.Problem
			add(s.Name, "blocked", display.Bad, d.Problem.Cause)
			continue
		}
		if s.Result != satl.ResultFailed && s.Result != satl.ResultTimedOut {
			add(s.Name, string(s.Result), converge.ToneOf(s.Result), w.details(ctx, s))
			summary.AddNotes(s.newGuesses(serving[s.Name]))
			addRoutes(&summary, serving[s.Name])
			continue
		}
		bad, late = append(bad, s.Name), late || s.Result == satl.ResultTimedOut
		if w.failures.OnScreen(s.planned.ID, s.Problem) {
			add(s.Name, string(s.Result), display.Bad, "for the cause above")
			continue
		}
		w.failures.Withdraw(s.planned.ID, s.Problem)
		add(s.Name, string(s.Result), display.Bad, w.details(ctx, s))
		if p := s.Problem; p != nil && p.Job == "" { // a job has a line of its own
			for _, e := range p.Evidence {
				summary.Add("  seen: ", e)
			}
			summary.AddLog("  log:  ", p.Console)
			if p.Advice != "" {
				summary.AddAdvice("  try:  ", p.Try())
			}
		}
	}
	w.failures.PrintHeld()
	if len(summary.Lines) > 0 {
		fmt.Fprint(w.Docker.Out(), "\n", summary.String())
	}
	switch names := strings.Join(bad, " "); {
	case w.outage != nil:
		return fmt.Errorf("the outcome of the deploy is unknown: %w", w.outage)
	case w.status.State == satl.DeploySuperseded:
		return fmt.Errorf("the deploy has failed: %s", w.status.Reason)
	case w.abandoned:
		return fmt.Errorf("a dependency is not healthy; the deploy continues in the background, see: satl status %s", names)
	case late && w.Flags.Atomic:
		return fmt.Errorf("the deploy has not succeeded within %s: %s", &w.Flags.timeout, names)
	case late:
		return fmt.Errorf("the deploy has not succeeded within %s; it continues in the background, see: satl status %s", &w.Flags.timeout, names)
	case len(bad) > 0, w.status.State == satl.DeployFailed:
		return fmt.Errorf("the deploy has failed, see: satl status %s", cmp.Or(names, w.Stack.Name))
	}
	return errors.Join(converge.Unrouted(obstacles), firewallError(firewalled))
}

// addRoutes says where a service answers, and what is wrong there. A late DNS record does not fail its deploy.
func addRoutes(summary *statuspage.Page, d satl.Diagnosis) {
	if len(d.Routes) > 0 {
		summary.Add("  at:   ", strings.Join(d.Routes, ", "))
	}
	if d.Has(satl.RouteFails) {
		summary.Add("  but:  ", d.Problem.Cause)
		summary.AddAdvice("  try:  ", d.Problem.Try())
	}
}

// details returns the rest of a service's line in the summary.
func (w *deployWatch) details(ctx context.Context, s *watched) string {
	rollout := s.Seen.Rollout()
	gaveUp := rollout.Paused() || s.Seen.RolledBack() && rollout.Trigger == rolloutstate.Automatic
	switch {
	case s.Result == satl.ResultSkipped:
		return "not deployed: " + cmp.Or(s.Text, "it comes after a service that has not completed")
	case s.Result == satl.ResultPending:
		return s.Text
	case s.Result == satl.ResultFailed && s.Problem != nil && (s.Raw || s.Problem.Kind == satl.RolloutPaused):
		return s.Problem.Cause
	case !s.Result.Succeeded() && s.Problem != nil:
		return s.Text + ": " + s.Problem.Cause
	case s.Result == satl.ResultFailed && gaveUp && !s.Whole && !s.Raw:
		return s.Seen.RolloutMessage() // it adds the cause
	case !s.Result.Succeeded():
		return s.Text
	}
	text := s.Text
	if w.outage == nil {
		revisions, _ := w.daemon.Revisions(ctx, s.planned.ID) // the line is complete without them
		if i := slices.IndexFunc(revisions, func(r satl.Revision) bool { return r.Current }); i >= 0 {
			text = fmt.Sprintf("revision %d, %s", revisions[i].Number, text)
		}
	}
	if s.Result != satl.ResultHolding && s.planned.Before != nil && s.planned.Before.Version == s.current.Version {
		text += ", unchanged"
	}
	return text
}

// diagnoses returns those of the services that serve, by their names.
func (w *deployWatch) diagnoses(ctx context.Context) map[string]satl.Diagnosis {
	ids := w.ids(func(s *watched) bool { return s.Result == satl.ResultServing })
	if len(ids) == 0 || w.outage != nil {
		return nil
	}
	status, err := apiclient.FetchStatus(ctx, w.Docker, apiclient.StatusTimeout, ids)
	undone := errdefs.IsNotFound(err) // a rollback has removed one of them
	if err != nil && !undone {
		output.PrintLine(w.Docker.Err(), "WARNING: cannot check whether a firewall drops the traffic of the services: %s", err.Error())
	}
	all := map[string]satl.Diagnosis{}
	for _, d := range status.Services {
		all[d.Name] = d
	}
	return all
}

// newGuesses returns the note that excuses a closed port, if this deploy has published the service's ports.
func (s *watched) newGuesses(d satl.Diagnosis) []satl.Note {
	if before := s.planned.Before; before != nil && reflect.DeepEqual(before.Spec.EndpointSpec, s.current.Spec.EndpointSpec) {
		return nil
	}
	return slices.DeleteFunc(d.Notes, func(n satl.Note) bool { return n.Kind != satl.BehindProxy })
}
