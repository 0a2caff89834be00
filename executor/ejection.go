// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/load"
	"satld/executor/internal/outlier"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// checkBatch is the time between the moments at which regular checks begin: waking up costs more than a check.
const checkBatch = outlier.Every / 2

// mayEject reports whether a task is checked for ejection.
func mayEject(r Record) bool { return r.Eject && r.Phase.Passed() && !r.Phase.Stops() }

// lookout checks a task more often than its probes do. Its results count toward no verdict.
type lookout struct {
	*run
	others []string // the monitor's IDs of the probes that it does not repeat

	// It repeats a probe that opens a connection, the readiness probe if it can.
	probe probe.Probe
	id    string

	// Without such a probe it reads the listening sockets, if it can.
	sockets sockets.Ports
	ports   outlier.Ports
}

func (r *run) newLookout(rec Record) *lookout {
	l := &lookout{run: r}
	all, ids := rec.Probing().All(), []string{r.c.id, r.c.readyID()}
	for i := len(all) - 1; i >= 0; i-- {
		switch s := all[i]; {
		case s.Action == healthcheck.None:
		case s.Kind.Connects() && l.probe == nil:
			l.probe, l.id = r.probes.maker.NewProbe(s, r.probes.target(r.c, rec, 0)), ids[i]
		default:
			l.others = append(l.others, ids[i])
		}
	}
	if l.probe != nil || rec.Host {
		return l
	}
	for _, p := range rec.Ports {
		if p.Proto == "tcp" {
			l.ports.Published = append(l.ports.Published, p.Target)
		}
	}
	if ports, err := r.probes.sampler.Ports(rec.RuntimeID()); err != nil {
		r.log.with(rec).Warn("cannot watch the listening sockets of task: only its probe can eject it", "err", err)
	} else {
		l.sockets = ports
	}
	return l
}

// watchForFailure keeps Record.Failing up to date until ctx ends. condition.Pick decides which of such tasks are ejected.
func (r *run) watchForFailure(ctx context.Context) {
	rec := r.c.record()
	l, state, ejected := r.newLookout(rec), outlier.State{Failing: rec.Failing, InPenalty: rec.InPenalty, Lasting: rec.KeepsFailing}, false
	if l.sockets != nil {
		defer l.sockets.Close()
	}
	wait := rand.N(outlier.Every) //nolint:gosec // only spreads load
	for due := time.Now().Add(wait); loop.Sleep(ctx, time.Until(due)); {
		begun := time.Now()
		check, valid := l.check(ctx)
		choice := r.backends.choice(rec)
		check.Overloaded = choice.Load.Overloaded() && !choice.BesideCalm
		before := state
		if wait = outlier.Every; valid {
			state, wait = state.Step(check, time.Now())
		}
		if due = begun.Add(wait); wait >= outlier.Every {
			due = due.Add(-due.Sub(due.Truncate(checkBatch))) // Truncate alone would drop the monotonic clock
		}
		if state.Failing != before.Failing || state.InPenalty != before.InPenalty || state.Lasting != before.Lasting {
			r.records.updateAsync(r.c, func(rec *Record) {
				rec.SetFailing(state.Failing)
				rec.InPenalty, rec.KeepsFailing = state.InPenalty, state.Lasting
			})
			r.backends.updateStanding(r.ctx, r.c)
		}
		// An ejection that a verdict has followed lasts until the task serves.
		if now := r.backends.choice(rec).Reason == condition.ReasonEjected || ejected && r.c.record().Condition(false).Unhealthy(); now != ejected {
			ejected = now
			r.announceEjection(ejected, state.Failing)
		}
	}
}

func (r *run) announceEjection(ejected bool, why string) {
	switch rec := r.c.record(); {
	case ejected:
		r.log.with(rec).Warn("task ejected from traffic", "reason", why)
		r.events.publish(rec, dockerevents.Action("traffic_status: ejected"), "reason", why)
	case !rec.Phase.Stops():
		r.log.with(rec).Info("task no longer ejected")
		r.events.publish(rec, dockerevents.Action("traffic_status: returned"))
	}
}

// check checks the task once. valid is false if that says nothing about it.
func (l *lookout) check(ctx context.Context) (c outlier.Check, valid bool) {
	if l.c.record().State == Paused {
		return c, false
	}
	var passed time.Time
	var earlier outlier.Check
	for _, id := range l.others {
		h, _ := l.probes.prober.Get(id)
		if len(h.Log) == 0 {
			continue
		}
		last := h.Log[len(h.Log)-1]
		if h.FailingStreak > 0 || last.Busy {
			earlier = failedCheck("its last probe failed", last)
		} else {
			passed = last.Start
		}
	}
	c, valid = l.checkNow(ctx, passed)
	failsNow := valid && c.Failure != "" // only that shows how long the failure lasts
	if earlier.Failure != "" && !failsNow {
		return earlier, true
	}
	return c, valid
}

// checkNow repeats the probe, or looks at the ports. passed is when another probe last began that has passed.
func (l *lookout) checkNow(ctx context.Context, passed time.Time) (c outlier.Check, valid bool) {
	switch {
	case l.probe != nil:
		h, _ := l.probes.prober.Get(l.id)
		timeout := outlier.Timeout(h.Timeout(l.settings()), h.Log)
		result := l.repeatProbe(ctx, timeout)
		if !result.Passed() {
			c = failedCheck("a check failed ("+result.Outcome+")", result)
		}
		c.Took = result.End.Sub(result.Start)
		return c, ctx.Err() == nil && c.Took < timeout+outlier.Every // or else this process was held up
	case l.sockets != nil:
		listening, err := l.sockets.Listening(l.ports.Expected)
		if err != nil {
			l.log.with(l.c.record()).Debug("cannot list ports of task", "err", err) // it may have just ended
			return c, false
		}
		if port := l.ports.Missing(listening, passed, time.Now()); port != 0 {
			c.Failure = fmt.Sprintf("it no longer listens on port %d", port)
			c.Began, c.Ended = time.Now(), time.Now()
		}
	}
	return c, true
}

// settings returns the current ones of the probe that it repeats.
func (l *lookout) settings() healthcheck.Settings {
	policy := l.c.record().Probing()
	if l.id == l.c.readyID() {
		return policy.Ready.Settings
	}
	return policy.Settings
}

// repeatProbe makes one attempt. With the preset, the task's load follows from its result as from that of the probe itself.
func (l *lookout) repeatProbe(ctx context.Context, timeout time.Duration) probe.Result {
	result := l.probe.Attempt(ctx, timeout)
	if watch := l.c.load.Load(); watch != nil && l.c.record().Preset && ctx.Err() == nil {
		watch.addCheck(l.id, result)
	}
	return result
}

func failedCheck(why string, r probe.Result) outlier.Check {
	return outlier.Check{Failure: why, Began: r.Start, Ended: r.End, Silent: load.SymptomOf(r).Silent()}
}
