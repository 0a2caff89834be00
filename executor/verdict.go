// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/record"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// act carries out an action of the judge. A container that was told to stop keeps what it had: that is the measure
// for its successor.
func (r *run) act(a taskhealth.Action) {
	before := r.c.record()
	if before.Phase.Stops() {
		return
	}
	switch a.Do {
	case taskhealth.Hold:
		r.enter(record.PhaseStarting, a)
	case taskhealth.Admit:
		r.admit(before, a)
	case taskhealth.Withdraw:
		r.withdraw(before, a)
	case taskhealth.Replace:
		r.condemn(before, a)
	case taskhealth.Announce:
		event := "health_status: "
		if a.Role == taskhealth.Ready {
			event = "readiness_status: "
		}
		r.events.publish(before, dockerevents.Action(event+a.Status.String()))
	case taskhealth.Report:
		r.report(before, a.Standing)
	case taskhealth.Eject:
		if a.Ejection != before.Ejection {
			r.records.updateAsync(r.c, func(rec *Record) { rec.SetEjection(a.Ejection) })
			r.unpublished = true
		}
	case taskhealth.Advise:
		r.records.updateAsync(r.c, func(rec *Record) { rec.Advisory = a.Advisory })
		if a.Advisory.Lasting && a.Advisory.Doubt == advisory.NoDoubt {
			r.log.with(before).Warn("task fails the health label of its image", "reason", a.Advisory.Text())
		}
	case taskhealth.Prove:
		r.c.change(func(rec *Record) { rec.Proof = a.Proof })
	case taskhealth.Attest:
		r.records.updateAsync(r.c, func(rec *Record) { rec.Evidence = a.Evidence })
		r.unpublished = r.unpublished || before.Rules().Traffic.WatchesSockets && before.Phase.Passed()
	}
}

// enter records a verdict, and reports whether the container has entered its phase.
func (r *run) enter(phase record.Phase, a taskhealth.Action) (entered bool) {
	r.records.updateAsync(r.c, func(rec *Record) {
		rec.Verdicts = a.Verdicts
		entered = rec.Judge(phase, a.Reason)
	})
	return entered
}

// admit puts a container into traffic.
func (r *run) admit(before Record, a taskhealth.Action) {
	r.noteRedirect(r.c) // so that its first status has the note
	if !r.enter(record.PhaseServing, a) {
		return
	}
	if before.Phase.Passed() && before.Reason != "" {
		r.log.with(before).Info("task healthy again", "was", before.Reason)
	}
	r.backends.update(context.WithoutCancel(r.bg.ctx), r.c)
	r.c.mu.Lock()
	loop.CloseOnce(r.c.ready)
	r.c.mu.Unlock()
}

// withdraw takes a container out of traffic until it passes again.
func (r *run) withdraw(before Record, a taskhealth.Action) {
	if r.enter(record.PhaseUnhealthy, a) {
		r.backends.update(r.bg.ctx, r.c)
		r.log.with(before).Warn("task unhealthy: withdrawn", "reason", a.Reason)
	}
}

// condemn takes a container out of traffic until it is stopped: see run.requestReplacement. A task is then FAILED,
// and the restart policy of its service decides what follows.
func (r *run) condemn(before Record, a taskhealth.Action) {
	r.enter(record.PhaseReplaceable, a)
	if needsPermission(before) && !before.Replaceable() {
		r.backends.update(r.bg.ctx, r.c)
		r.log.with(before).Warn("task unhealthy: withdrawn, waiting to be replaced", "reason", a.Reason)
	}
}

// report records the load of a task. Only that is worth a write.
func (r *run) report(before Record, s taskhealth.Standing) {
	r.c.change(func(rec *Record) { rec.Standing = s })
	if s.Load != before.Load || s.Overload != before.Overload {
		r.records.saveAsync(r.c)
	}
	r.unpublished = r.unpublished || before.Rules().Probe.WeighsLoad && s.Load != before.Load
	if before.Overload == condition.NoOverload && s.Overload != condition.NoOverload {
		r.log.with(before).Warn("task overloaded: it passes its probe only late, or now and then")
	}
}

// publishStanding publishes what actions have changed beside the verdict. It does not wait for another publication,
// because a verdict may follow.
func (r *run) publishStanding() {
	if !r.unpublished {
		return
	}
	done := make(chan struct{})
	r.unpublished, r.publishing = false, done
	r.bg.Go(func() {
		defer close(done)
		r.backends.updateStanding(r.ctx, r.c)
	})
}
