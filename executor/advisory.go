// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"strings"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/advisory"
	"satld/internal/util/loop"
)

// followsAdvisory reports whether the health label of a task's image is to be checked now.
func followsAdvisory(r Record) bool {
	_, ok := r.AdvisoryCheck()
	return ok && r.State == Running && r.Phase.Passed() && !r.Phase.Stops()
}

// watchAdvisory keeps Record.Advisory up to date until ctx ends. It bypasses the monitor, so that its results reach
// neither the traffic nor the health that Docker's clients see: proxies route by that.
func (r *run) watchAdvisory(ctx context.Context) {
	rec := r.c.record()
	check, _ := rec.AdvisoryCheck() // followsAdvisory has found one
	w := advisory.Watch{State: rec.AdvisoryState()}
	for {
		attempt := r.probes.newProbe(advisorySettings(check), r.probes.endpoint(r.c, rec)).Attempt(ctx, advisory.Timeout)
		result, counts := r.advisoryResult(ctx, rec, check, attempt, w.Passed)
		if ctx.Err() != nil {
			return
		}
		if counts {
			before := w.State
			w = w.Step(result, time.Now().UTC())
			r.recordAdvisory(before, w.State)
		}
		if !loop.Sleep(ctx, w.Wait(time.Now())) {
			return
		}
	}
}

func (r *run) recordAdvisory(before, state advisory.State) {
	if state == before {
		return
	}
	r.records.updateAsync(r.c, func(rec *Record) {
		if !rec.Phase.Stops() { // the last state is the measure for its successor
			rec.Advisory = state
		}
	})
	if state.Lasting && state.Doubt == advisory.NoDoubt {
		r.log.with(r.c.record()).Warn("task fails the health label of its image", "reason", state.Text())
	}
}

func advisorySettings(c advisory.Check) healthcheck.Settings {
	if c.Command != "" {
		return healthcheck.Settings{Kind: healthcheck.Exec, Argv: strings.Fields(c.Command)}
	}
	s := healthcheck.Settings{Kind: healthcheck.HTTP, Port: c.Port, Path: c.Path, Pass: probe.Codes{{Low: 200, High: 499}}}
	if c.Scheme == "https" {
		s.Kind, s.TLS = healthcheck.HTTPS, &probe.TLS{}
	}
	return s
}

// advisoryResult classifies an attempt. counts is false if the node could not make it.
func (r *run) advisoryResult(ctx context.Context, rec Record, check advisory.Check, a probe.Result, passedBefore bool) (_ advisory.Result, counts bool) {
	withSight := func(f advisory.Finding) advisory.Result {
		return advisory.Result{Finding: f, Doubt: r.advisorySight(ctx, rec, check, passedBefore).Doubt()}
	}
	switch {
	case a.Passed():
		return advisory.Result{Finding: advisory.Answers}, true
	case a.Phase == probe.PhaseSetup:
		r.log.with(rec).Debug("cannot check the health label of the image", "err", a.Output)
		return advisory.Result{}, false
	case a.Phase == probe.PhaseStart:
		return advisory.Result{Finding: advisory.CommandFails, Doubt: advisory.Unrelated}, true
	case check.Command != "":
		return withSight(advisory.CommandFails), true
	case a.Outcome == "refused":
		return withSight(advisory.Refused), true
	case a.Phase == probe.PhaseConnect:
		return withSight(advisory.Silent), true
	case a.Outcome == "timed_out":
		return advisory.Result{Finding: advisory.Silent}, true
	case a.Phase == probe.PhaseStatus:
		return advisory.Result{Finding: advisory.ServerError}, true
	}
	// The port speaks another protocol, as after the user has turned TLS on.
	return advisory.Result{Finding: advisory.Answers}, true
}

func (r *run) advisorySight(ctx context.Context, rec Record, check advisory.Check, passedBefore bool) advisory.Sight {
	if rec.Host {
		return advisory.Sight{Unknown: true}
	}
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	servers, err := r.probes.servers(ctx, rec, false)
	if err != nil {
		r.log.with(rec).Debug("cannot list ports of task", "err", err) // it may have just ended
		return advisory.Sight{Unknown: true}
	}
	sight := advisory.Sight{
		Needed:     check.Command != "" || slices.Contains(publishedTCP(rec), check.Port),
		MayBeOther: rec.OwnCommand && !passedBefore,
	}
	for _, s := range servers {
		onPort, reachable := s.Addr.Port() == check.Port, !s.Addr.Addr().IsLoopback()
		if onPort && reachable {
			sight.OnPort = true
		} else if onPort || reachable {
			sight.Elsewhere = true
		}
	}
	return sight
}
