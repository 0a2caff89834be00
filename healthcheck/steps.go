// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/internal/words"
	"satld/healthcheck/taskhealth"
)

// This file passes events to judge.Step, its orders to the scheduler, and its actions to the node.

// follow begins and ends the roles of a container, so that it has those that it needs now.
func (m *Monitor) follow(c *watched, now time.Time) {
	facts := c.Node.Facts()
	for role := range taskhealth.Roles {
		needed := int(role) < len(c.probes) || role >= taskhealth.Probes && c.state.Needs(role, facts)
		switch {
		case needed == c.begun[role]:
		case needed:
			m.step(c, c.beginning(role, now), now)
		default:
			m.step(c, judge.End{Role: role}, now)
		}
		c.begun[role] = needed
	}
}

// end abandons all attempts of a container. c may be nil.
func (m *Monitor) end(c *watched, now time.Time) {
	if c == nil {
		return
	}
	for role := range taskhealth.Roles {
		if c.begun[role] {
			m.step(c, judge.End{Role: role}, now)
		}
	}
}

// stepResult is step for an event with a result that counts toward a verdict.
func (m *Monitor) stepResult(t *track, e judge.Event, r Result, now time.Time) {
	c, shown, p := t.of, t.shown(), &t.of.state.Probes[t.Role]
	shown.evidence = shown.evidence.with(r)
	dips := p.Run.Dips
	m.step(c, e, now)
	if r.Control {
		m.log.Debug("health gate: control probe answered", "task_id", c.TaskID, "container", short(c.ID), "answered_by", string(shown.evidence.AnsweredBy))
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
		m.warnFlapping(t, r.End)
	}
}

// step gives an event to the judge. The node hears of the outcome only once readers can see it.
func (m *Monitor) step(c *watched, e judge.Event, now time.Time) {
	before := [...]judge.Verdict{c.state.Probes[taskhealth.Live].Verdict, c.state.Probes[taskhealth.Ready].Verdict}
	state, orders, actions := judge.Step(c.state, e, c.Node.Facts(), now)
	c.state = state
	var skipped []judge.Track
	for _, o := range orders {
		if m.schedule(&c.tracks[o.Track.Role][o.Track.Purpose], o, now) {
			skipped = append(skipped, o.Track)
		}
	}
	c.publish()
	for role := range c.probes {
		if p := &c.state.Probes[role].Probe; p.Verdict != before[role] {
			m.logVerdict(c, p, before[role])
		}
	}
	if len(actions) > 0 {
		c.Node.Act(actions)
	}
	for _, t := range skipped {
		m.step(c, judge.Skipped{Track: t}, now)
	}
}

// logVerdict logs and counts a change of one probe's verdict.
func (m *Monitor) logVerdict(c *watched, p *judge.Probe, before judge.Verdict) {
	last := p.Log[len(p.Log)-1]
	log, output := m.log.With("task_id", c.TaskID, "container", short(c.ID)), words.Excerpt(last.Output)
	if p.Waived && !before.Waived {
		log.Warn("the image's HEALTHCHECK has never passed: task runs without it", "output", output)
	}
	if p.Status != before.Status {
		level := slog.LevelInfo
		if p.Status == Unhealthy {
			level = slog.LevelWarn
		}
		message := "health changed"
		if p.Rules.Readiness {
			message = "readiness changed"
		}
		log.Log(context.Background(), level, message, "from", before.Status.String(), "to", p.Status.String(),
			"failing_streak", p.Failing.Count, "retries", p.Rules.Retries, "exit_code", last.ExitCode, "output", output)
		m.metrics.verdicts.WithLabelValues(p.Status.String()).Inc()
	}
	saidAbove := p.Status != before.Status && p.Failing.Count >= p.Rules.Retries
	if p.ReplaceReason != "" && p.ReplaceReason != before.ReplaceReason && !saidAbove {
		log.Warn("container will be replaced", "reason", p.ReplaceReason)
	}
}

// warnFlapping warns of a container that fails and passes by turns, at most once
// per flapWindow.
func (m *Monitor) warnFlapping(t *track, now time.Time) {
	c, shown := t.of, t.shown()
	warning := Flap{Dips: c.state.Probes[t.Role].Run.Dips}.Warning(now)
	if warning == "" || now.Sub(shown.warnedFlap) < flapWindow {
		return
	}
	shown.warnedFlap = now
	m.log.Warn("health is flapping", "task_id", c.TaskID, "container", short(c.ID), "warning", warning)
}
