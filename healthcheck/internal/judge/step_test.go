// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"testing"
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/policy"
)

var epoch = time.Unix(1e9, 0)

// played is a task that takes events.
type played struct {
	Task
	facts taskhealth.Facts
	now   time.Time
}

// outcome is what a step has asked for.
type outcome struct {
	orders  []Order
	actions []taskhealth.Action
}

func play(rules Rules, facts taskhealth.Facts) *played {
	p := &played{facts: facts, now: epoch}
	p.take(Begin{Probe: Probe{Rules: rules, Started: epoch}, First: epoch})
	return p
}

func (p *played) take(e Event) (o outcome) {
	p.Task, o.orders, o.actions = Step(p.Task, e, p.facts, p.now)
	return o
}

// end lets an attempt end now.
func (p *played) end(t Track, r probe.Result) outcome {
	r.Start, r.End = p.now, p.now
	return p.take(Ended{Track: t, Attempt: p.Attempt(t, p.now), Result: r})
}

func (o outcome) tries(t Track) bool { return slices.Contains(o.orders, Order{Do: Try, Track: t}) }

func (o outcome) tells(e taskhealth.Effect) bool {
	return slices.ContainsFunc(o.actions, func(a taskhealth.Action) bool { return a.Do == e })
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
		p, mark, marks := play(rules, taskhealth.Facts{InRollout: !c.over}), ".", ""
		var delays []time.Duration
		for _, sign := range c.results {
			o := p.end(Track{}, probe.Result{ExitCode: map[rune]int{'-': 1}[sign]})
			if o.tells(taskhealth.Prove) {
				mark = map[bool]string{true: "?", false: "."}[o.actions[0].Unconfirmed]
			}
			marks, delays = marks+mark, append(delays, o.orders[len(o.orders)-1].At.Sub(p.now))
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
		p := play(Rules{Spec: Spec{Retries: 3}}, taskhealth.Facts{})
		p.take(Begin{Role: taskhealth.Checks})
		p.end(Track{}, probe.Result{ExitCode: 1})
		p.end(checks, ports)
		if o := p.end(checks, ports); !o.tells(taskhealth.Eject) || p.Checks.Failing != want {
			t.Errorf("failing for %q after %v, want %q", p.Checks.Failing, o, want)
		}
	}
}

// A hang that is over may have swallowed the late probe.
func TestDoubtEndsAfterALastCall(t *testing.T) {
	rules := Rules{Spec: Spec{Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 1}}
	p := play(rules, taskhealth.Facts{OfService: true, Rules: policy.Full.Grants(), Admitted: true})
	p.end(Track{}, probe.Result{})
	p.end(Track{}, probe.Result{ExitCode: -1, Phase: probe.PhaseRun})
	look := Track{Purpose: LastCall}
	var calls []time.Duration
	for p.Standing.Spared == taskhealth.InDoubt && p.now.Sub(epoch) < time.Hour {
		if p.now = p.now.Add(lookInterval); p.take(Due{look}).tries(look) {
			calls = append(calls, p.now.Sub(epoch))
		}
	}
	if spared := p.now.Sub(epoch); spared != 30*time.Second || !slices.Equal(calls, []time.Duration{22 * time.Second}) {
		t.Errorf("spared for %v, with last calls at %v", spared, calls)
	}
	p.facts.Outage = true
	if o := p.take(Reconsider{}); !o.tells(taskhealth.Report) || p.Standing.Spared != taskhealth.Excused {
		t.Errorf("during an outage: %+v after %v", p.Standing, o)
	}
}

func TestEffectFollowsTheAction(t *testing.T) {
	for want, profile := range map[taskhealth.Effect]Profile{
		taskhealth.Replace:  {},
		taskhealth.Withdraw: {KeepsRunning: true},
		taskhealth.Admit:    {KeepsRunning: true, KeepsTraffic: true},
	} {
		p := play(Rules{Spec: Spec{Retries: 1}, Profile: profile}, taskhealth.Facts{})
		p.end(Track{}, probe.Result{})
		if o := p.end(Track{}, probe.Result{ExitCode: 1}); !o.tells(want) || p.Probes[0].reprieves() {
			t.Errorf("%+v: a failure gives %v, want %d and no reprieve", profile, o, want)
		}
		if o := p.end(Track{}, probe.Result{}); !o.tells(taskhealth.Admit) || !p.Probes[0].reprieves() {
			t.Errorf("%+v: a pass gives %v, want an admission and a reprieve", profile, o)
		}
	}
}

// A check may still be under way when the task is paused.
func TestPausedTaskGetsNoLateProbe(t *testing.T) {
	p := play(Rules{Spec: Spec{Retries: 3}, Profile: Profile{Connects: true}}, taskhealth.Facts{OfService: true, Rules: policy.Full.Grants(), Admitted: true})
	checks, late, timeout := Track{Role: taskhealth.Checks}, Track{Purpose: Late}, probe.Result{ExitCode: -1, Phase: probe.PhaseRun}
	p.take(Begin{Role: taskhealth.Checks})
	p.take(Pause{})
	if p.end(checks, timeout).tries(late) {
		t.Error("a late probe begins during the pause")
	}
	if p.take(Resume{}); !p.end(checks, timeout).tries(late) {
		t.Error("no late probe begins after the pause")
	}
}
