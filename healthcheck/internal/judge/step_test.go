// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
)

var epoch = time.Unix(1e9, 0)

// played is a task that takes events.
type played struct {
	Task
	facts Facts
	now   time.Time
}

func play(rules Rules, facts Facts) *played {
	p := &played{facts: facts, now: epoch}
	p.take(Begin{Probe: Probe{Rules: rules, Started: epoch}, First: epoch})
	return p
}

func (p *played) take(e Event) (actions []Action) {
	p.Task, actions = Step(p.Task, e, p.facts, p.now)
	return actions
}

// end lets an attempt end now.
func (p *played) end(t Track, r probe.Result) []Action {
	r.Start, r.End = p.now, p.now
	return p.take(Ended{Track: t, Attempt: p.Attempt(t, p.now), Result: r})
}

func has(actions []Action, e Effect, t Track) bool {
	return slices.ContainsFunc(actions, func(a Action) bool { return a.Do == e && a.Track == t })
}

func TestProof(t *testing.T) {
	for name, c := range map[string]struct {
		shown, over bool
		results     string // + passes
		unconfirmed string // ? after each result
		delays      []time.Duration
	}{
		"passes":       {false, false, "-++++", ".?...", []time.Duration{time.Second, 5 * time.Second, 5 * time.Second, 5 * time.Second, time.Hour}},
		"passes once":  {false, false, "+--", "???", []time.Duration{5 * time.Second, time.Minute, time.Minute}},
		"flaky":        {false, false, "++-+-+-+-+", "?.?.?.?...", nil},
		"only watched": {true, false, "+-", "..", []time.Duration{time.Hour, time.Hour}},
		"proven":       {false, true, "+-", "..", []time.Duration{time.Hour, time.Hour}},
	} {
		rules := Rules{Spec: Spec{Interval: time.Hour, StartInterval: time.Second, Retries: 3}, Profile: Profile{KeepsTraffic: c.shown}}
		p, mark, marks := play(rules, Facts{InRollout: !c.over}), ".", ""
		var delays []time.Duration
		for _, sign := range c.results {
			actions := p.end(Track{}, probe.Result{ExitCode: map[rune]int{'-': 1}[sign]})
			if has(actions, Prove, Track{}) {
				mark = map[bool]string{true: "?", false: "."}[p.Probes[0].Proof.Unconfirmed]
			}
			marks, delays = marks+mark, append(delays, actions[len(actions)-1].At.Sub(p.now))
		}
		if marks != c.unconfirmed || c.delays != nil && !slices.Equal(delays, c.delays) {
			t.Errorf("%s: %s, delays %v; want %s, %v", name, marks, delays, c.unconfirmed, c.delays)
		}
	}
}

// Only new results show how long a failure lasts, which decides when open connections are reset.
func TestChecksContinueAfterAFailedProbe(t *testing.T) {
	checks := Track{Role: taskhealth.Checks}
	for want, ports := range map[string]probe.Result{
		"its last probe failed":           {},
		"it no longer listens on port 80": {ExitCode: 1, Output: "it no longer listens on port 80"},
	} {
		p := play(Rules{Spec: Spec{Retries: 3}}, Facts{})
		p.take(Begin{Role: taskhealth.Checks})
		p.end(Track{}, probe.Result{ExitCode: 1})
		p.end(checks, ports)
		if actions := p.end(checks, ports); !has(actions, Eject, checks) || p.Checks.Failing != want {
			t.Errorf("failing for %q after %v, want %q", p.Checks.Failing, actions, want)
		}
	}
}

// A hang that is over may have swallowed the late probe.
func TestDoubtEndsAfterALastCall(t *testing.T) {
	rules := Rules{Spec: Spec{Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 1}}
	p := play(rules, Facts{Facts: taskhealth.Facts{OfService: true, Preset: true, Admitted: true}})
	p.end(Track{}, probe.Result{})
	p.end(Track{}, probe.Result{ExitCode: -1, Phase: probe.PhaseRun})
	look := Track{Purpose: LastCall}
	var calls []time.Duration
	for p.Standing.Spared == taskhealth.InDoubt && p.now.Sub(epoch) < time.Hour {
		if p.now = p.now.Add(lookInterval); has(p.take(Due{look}), Try, look) {
			calls = append(calls, p.now.Sub(epoch))
		}
	}
	if spared := p.now.Sub(epoch); spared != 30*time.Second || !slices.Equal(calls, []time.Duration{22 * time.Second}) {
		t.Errorf("spared for %v, with last calls at %v", spared, calls)
	}
	p.facts.Outage = true
	if actions := p.take(Reconsider{}); !has(actions, Report, Track{}) || p.Standing.Spared != taskhealth.Excused {
		t.Errorf("during an outage: %+v after %v", p.Standing, actions)
	}
}

func TestEffectFollowsTheAction(t *testing.T) {
	for want, profile := range map[Effect]Profile{
		Replace:  {},
		Withdraw: {KeepsRunning: true},
		Show:     {KeepsRunning: true, KeepsTraffic: true},
	} {
		p := play(Rules{Spec: Spec{Retries: 1}, Profile: profile}, Facts{})
		p.end(Track{}, probe.Result{})
		if actions := p.end(Track{}, probe.Result{ExitCode: 1}); !has(actions, want, Track{}) || p.Probes[0].Reprieves() {
			t.Errorf("%+v: a failure gives %v, want %d and no reprieve", profile, actions, want)
		}
		if actions := p.end(Track{}, probe.Result{}); !has(actions, Admit, Track{}) || !p.Probes[0].Reprieves() {
			t.Errorf("%+v: a pass gives %v, want an admission and a reprieve", profile, actions)
		}
	}
}

// A check may still be under way when the task is paused.
func TestPausedTaskGetsNoLateProbe(t *testing.T) {
	p := play(Rules{Spec: Spec{Retries: 3}, Profile: Profile{Connects: true}}, Facts{Facts: taskhealth.Facts{OfService: true, Preset: true, Admitted: true}})
	checks, late, timeout := Track{Role: taskhealth.Checks}, Track{Purpose: Late}, probe.Result{ExitCode: -1, Phase: probe.PhaseRun}
	p.take(Begin{Role: taskhealth.Checks})
	p.take(Pause{})
	if has(p.end(checks, timeout), Try, late) {
		t.Error("a late probe begins during the pause")
	}
	if p.take(Resume{}); !has(p.end(checks, timeout), Try, late) {
		t.Error("no late probe begins after the pause")
	}
}
