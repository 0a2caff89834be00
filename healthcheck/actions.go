// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/internal/words"
	"satld/internal/model/taskhealth"
)

// This file passes events to judge.Step, and carries out its actions.

// begin adds a watch to its task.
func (m *Monitor) begin(c *watched, now time.Time) {
	e := judge.Begin{Role: c.Role, Probe: c.shown.probe, First: c.shown.next}
	if c.task = m.tasks[c.Node]; c.task == nil {
		c.task = new(task)
	}
	if c.Node != nil {
		m.tasks[c.Node] = c.task
		e.Standing, e.Ejection = c.Node.Recorded()
	}
	c.task.watches[c.Role] = c
	m.step(c, e, now)
}

// reportFirstStanding does not wait for the loop, because the node of an adopted task may be about to stop it.
func reportFirstStanding(w Watch) {
	e := judge.Begin{Probe: judge.Probe{Rules: w.Settings.rules()}}
	e.Standing, _ = w.Node.Recorded()
	t, _ := judge.Step(judge.Task{}, e, judge.Facts{Facts: w.Node.Facts()}, time.Now())
	w.Node.Report(t.Standing)
}

// end removes a watch from its task, and abandons its attempts. c may be nil.
func (m *Monitor) end(c *watched, now time.Time) {
	if c == nil {
		return
	}
	m.step(c, judge.End{Role: c.Role}, now)
	c.task.watches[c.Role] = nil
	if c.task.watches == (task{}).watches {
		delete(m.tasks, c.Node)
	}
}

// stepResult is step for an event with a result that counts toward a verdict.
func (m *Monitor) stepResult(c *watched, e judge.Event, r Result, now time.Time) {
	c.shown.evidence = c.shown.evidence.with(r)
	dips := c.shown.probe.Run.Dips
	m.step(c, e, now)
	p := &c.shown.probe
	if r.Control {
		m.log.Debug("health gate: control probe answered", "task_id", c.TaskID, "container", short(c.ID), "answered_by", string(c.shown.evidence.AnsweredBy))
		return
	}
	m.metrics.probed(r)
	if p.Excused {
		m.metrics.excused.Inc()
	}
	if m.probed != nil && c.Service != c.ID { // see newWatched
		m.probed(c.Service, p.Log[len(p.Log)-1])
	}
	if !r.Passed() {
		m.log.Debug("probe failed", "task_id", c.TaskID, "container", short(c.ID),
			"failing_streak", p.Failing.Count, "exit_code", r.ExitCode, "output", words.Excerpt(r.Output))
	}
	if !slices.Equal(p.Run.Dips, dips) {
		m.warnFlapping(c, r.End)
	}
}

// step gives an event of a watch to the judge. The watch's node hears of the outcome only once readers can see it.
func (m *Monitor) step(c *watched, e judge.Event, now time.Time) {
	t, before := c.task, c.shown.probe.Verdict
	var actions []judge.Action
	t.state, actions = judge.Step(t.state, e, c.facts(), now)
	if c.Role != taskhealth.Checks {
		c.shown.probe = t.state.Probes[c.Role].Probe
	}
	var skipped []*track
	for _, a := range actions {
		if !a.Do.Schedules() {
			continue
		}
		if on := &t.watches[a.Track.Role].tracks[a.Track.Purpose]; m.schedule(on, a, now) {
			skipped = append(skipped, on)
		}
	}
	c.publish()
	for _, a := range actions {
		m.tell(c, a.Do, before)
	}
	for _, s := range skipped {
		m.step(s.of, judge.Skipped{Track: s.Track}, now)
	}
}

// tell carries out an effect that is for the node.
func (m *Monitor) tell(c *watched, effect judge.Effect, before judge.Verdict) {
	state := &c.task.state
	switch effect {
	case judge.Admit, judge.Withdraw, judge.Replace, judge.Show:
		m.announce(c, effect, before)
	case judge.Prove:
		c.Proof.Unconfirmed(state.Probes[c.Role].Proof.Unconfirmed)
	case judge.Flag:
		if c.Failing != nil {
			c.Failing(c.shown.probe.Failing.Count > 0)
		}
	case judge.Report:
		if c.Node != nil {
			c.Node.Report(state.Standing)
		}
	case judge.Eject:
		c.Node.Eject(state.Checks.Ejection)
	}
}

// announce logs and reports a change of verdict.
func (m *Monitor) announce(c *watched, effect judge.Effect, before judge.Verdict) {
	h := c.shown.health()
	t := Transition{
		ID: c.ID, From: Status(before.Status), To: h.Status,
		Streak: h.FailingStreak, Retries: h.state.Rules.Retries, Last: h.Log[len(h.Log)-1], Health: h, Readiness: h.state.Rules.Readiness,
	}
	log, output := m.log.With("task_id", c.TaskID, "container", short(c.ID)), words.Excerpt(t.Last.Output)
	if h.Waived && !before.Waived {
		log.Warn("the image's HEALTHCHECK has never passed: task runs without it", "output", output)
	}
	if t.From != t.To {
		level := slog.LevelInfo
		if t.To == Unhealthy {
			level = slog.LevelWarn
		}
		message := "health changed"
		if t.Readiness {
			message = "readiness changed"
		}
		log.Log(context.Background(), level, message, "from", t.From.String(), "to", t.To.String(),
			"failing_streak", t.Streak, "retries", t.Retries, "exit_code", t.Last.ExitCode, "output", output)
		m.metrics.verdicts.WithLabelValues(t.To.String()).Inc()
	}
	saidAbove := t.From != t.To && t.Streak >= t.Retries
	if effect == judge.Replace && h.ReplaceReason != before.ReplaceReason && !saidAbove {
		log.Warn("container will be replaced", "reason", h.ReplaceReason)
	}
	if c.Changed != nil {
		c.Changed(t)
	}
}

// warnFlapping warns of a container that fails and passes by turns, at most once
// per flapWindow.
func (m *Monitor) warnFlapping(c *watched, now time.Time) {
	warning := Flap{Dips: c.shown.probe.Run.Dips}.Warning(now)
	if warning == "" || now.Sub(c.warnedFlap) < flapWindow {
		return
	}
	c.warnedFlap = now
	m.log.Warn("health is flapping", "task_id", c.TaskID, "container", short(c.ID), "warning", warning)
}
