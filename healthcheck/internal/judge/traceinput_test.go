// SPDX-License-Identifier: BSD-2-Clause

package judge_test

import (
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
)

// This file turns the fields of a trace's line into the values of an event.

// The names of values in a trace.
var (
	roleNames     = []string{taskhealth.Live: "live", taskhealth.Ready: "ready", taskhealth.Checks: "none"}
	statusNames   = []string{taskhealth.Starting: "starting", taskhealth.Healthy: "healthy", taskhealth.Unhealthy: "unhealthy"}
	methodNames   = []string{probe.Plain: "probe", probe.Gated: "gate", probe.Control: "control"}
	loadNames     = []string{condition.Calm: "calm", condition.Stalled: "stalled", condition.Shedding: "shedding", condition.Busy: "busy"}
	overloadNames = []string{condition.NoOverload: "none", condition.ProbeTimesOut: "times-out", condition.ProbeCannotRun: "cannot-run"}
	fitNames      = []string{"chosen", "untried", "waived", "proved"}
)

func (in input) role() taskhealth.Role {
	if in.has("ready") {
		return taskhealth.Ready
	}
	in.take("live")
	return taskhealth.Live
}

// rules returns r with the settings of the line.
func (in input) rules(r judge.Rules) judge.Rules {
	in.read(map[string]any{
		"interval": &r.Interval, "timeout": &r.Timeout, "retries": &r.Retries,
		"start-period": &r.StartPeriod, "start-interval": &r.StartInterval,

		"first": &r.First, "fixed-rate": &r.FixedRate, "start-by-period": &r.StartByPeriod, "start-limit": &r.StartLimit,
		"replace-after": &r.ReplaceAfter, "return-after": &r.ReturnAfter, "readiness": &r.Readiness,

		"guessed-start-limit": &r.Guesses.StartLimit, "guessed-replace-after": &r.Guesses.ReplaceAfter,
		"docker-interval": &r.Docker.Interval, "docker-timeout": &r.Docker.Timeout,
		"docker-start-period": &r.Docker.StartPeriod, "docker-retries": &r.Docker.Retries,
	})
	readName(in, "fit", &r.Guesses.Probe, fitNames)
	if kind, ok := in.take("kind"); ok {
		r.Connects = kind != "exec" && kind != "file"
	}
	if profile, ok := in.take("profile"); ok {
		r.Gate = profile == "gate"
	}
	if action, ok := in.take("action"); ok {
		r.KeepsRunning, r.KeepsTraffic = action != "replace", action == "none"
	}
	in.take("arg") // no rule reads the command
	return r
}

// result returns the result that has arrived now.
func (in input) result(now time.Time) (r probe.Result) {
	if in.take("pass"); in.has("fail") {
		r.ExitCode = 1
	}
	var took, ago time.Duration
	in.read(map[string]any{
		"took": &took, "ago": &ago, "exit": &r.ExitCode, "control": &r.Control,
		"outcome": &r.Outcome, "phase": (*string)(&r.Phase), "by": (*string)(&r.By), "output": &r.Output,
	})
	r.Start, r.End = now.Add(-ago-took), now.Add(-ago)
	if _, answered := in.fields["answer"]; answered {
		r.Answer = new(probe.Answer)
		in.read(map[string]any{"answer": &r.Answer.Status})
	}
	return r
}

// world is what a trace has said about its task and its service.
type world struct {
	taskhealth.Facts
	seen   taskhealth.Observation
	preset bool
	stops  bool // its record no longer takes a load
}

func (w *world) read(in input, started time.Time) {
	in.read(map[string]any{
		"task": &w.OfService, "preset": &w.preset, "fail-open": &w.FailOpen, "passed": &w.Admitted,
		"paused": &w.Paused, "replaceable": &w.Replaceable, "outage": &w.Outage,
		"proof": &w.InRollout, "patience": &w.Required.Patience,
		"beside-calm": &w.seen.BesideCalm, "others-serve": &w.seen.OthersServe, "stops": &w.stops,
	})
	if w.Rules = (policy.Rules{}); w.preset {
		w.Rules = policy.Full.Grants()
	}
	if _, changed := in.fields["service-load"]; changed {
		var load condition.Load
		readName(in, "service-load", &load, loadNames)
		w.seen.Overloaded = load.Overloaded()
	}
	if until, changed := in.take("excused-until"); until == "never" {
		w.Required.ExcusedUntil = time.Time{}
	} else if changed {
		w.Required.ExcusedUntil = started.Add(in.parseDuration(until))
	}
	// Step needs neither: the checks begin by an event, and it knows its own waiver.
	in.take("eject")
	in.take("recorded-waiver")
}
