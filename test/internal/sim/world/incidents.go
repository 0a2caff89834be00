// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/test/internal/sim"
)

// misrecorded returns how the incidents of a settled cluster differ from its status and its messages, or "".
func misrecorded(recorded []satl.Incident, status satl.Status, messages []satl.Notification) string {
	for _, m := range messages {
		for _, f := range m.Findings {
			same := func(in satl.Incident) bool { return in.ID == f.Incident && in.Subject == f.Subject }
			if f.State == satl.FindingNew && f.Kind != satl.FindingLeader && !slices.ContainsFunc(recorded, same) {
				return fmt.Sprintf("%q of message %s is no incident", f.Title, m.ID)
			}
		}
	}
	for i, in := range recorded {
		unsettled := func(d satl.Diagnosis) bool { return d.Name == in.Name && (!d.State.Settled() || d.Job) }
		if in.End.IsZero() && !slices.ContainsFunc(status.Services, unsettled) {
			return fmt.Sprintf("the incident %q does not end", in.Title)
		}
		twin := func(o satl.Incident) bool { return o.Title == in.Title && o.Start.Equal(in.Start) }
		if slices.ContainsFunc(recorded[:i], twin) {
			return fmt.Sprintf("the incident %q is recorded twice", in.Title)
		}
	}
	return ""
}

const (
	// passLag is by how much the times of an incident may be off: two passes of the leader.
	passLag = 10 * time.Second
	// recovered is how long a task must serve before the failures of its slot are over.
	recovered = time.Minute
)

// readEnds notes of which ended processes the leader knows. A node that was out of touch tells it late.
func (s *service) readEnds(tx store.ReadTx) {
	for _, p := range s.processes {
		if p.exit.At.IsZero() || !p.endKnown.IsZero() {
			continue
		}
		if t := storepeek.Task(tx, p.taskID); t == nil || t.Status.State > api.TaskStateRunning {
			p.endKnown = time.Now()
		}
	}
}

// checkCauses requires that each cause of an incident comes from a task that has failed during it.
func (w *world) checkCauses(recorded []satl.Incident) {
	for _, in := range recorded {
		for _, c := range in.Causes {
			if c.TaskID == "" && c.Problem == satl.Exits {
				w.broken(sim.Blamed, "the cause %q of %q has no task", c.Text, in.Title)
			}
			if p := w.lastProcessOf(c.TaskID); p != nil && p.failedOutside(in, recorded) {
				w.broken(sim.Blamed, "%q began at %v, but its cause %q is that of %v, which ran from %v to %v",
					in.Title, in.Start.Sub(w.begun), c.Text, p, p.started.Sub(w.begun), p.exit.At.Sub(w.begun))
			}
		}
	}
}

// lastProcessOf returns the last process that a task of a service has started, or nil.
func (w *world) lastProcessOf(taskID string) *process {
	for _, s := range w.services {
		for _, p := range slices.Backward(s.processes) {
			if p.taskID == taskID && !p.started.IsZero() {
				return p
			}
		}
	}
	return nil
}

// failedOutside reports whether the task of a process came after an incident, or its failure was over before that.
func (p *process) failedOutside(in satl.Incident, recorded []satl.Incident) bool {
	// The tasks of a failed deploy may go on failing.
	if in.Revision == 0 && !in.End.IsZero() && p.planned.After(in.End.Add(passLag)) {
		return true
	}
	if p.endKnown.IsZero() {
		return false
	}
	superseded := slices.ContainsFunc(recorded, func(deploy satl.Incident) bool {
		return deploy.Revision != 0 && deploy.Subject == in.Subject && deploy.Start.After(p.started) && deploy.Start.Before(in.Start)
	})
	return slices.ContainsFunc(p.service.processes, func(o *process) bool {
		samePlace := o.slot == p.slot && (p.slot != 0 || o.m == p.m)
		servesInstead := superseded || o.revision == p.revision // in a paused rollout, the old version proves nothing
		from, until := loop.Later(o.returned, p.endKnown), loop.Earlier(o.knownTo[o.m], in.Start)
		return samePlace && servesInstead && !o.returned.IsZero() && until.Sub(from) > recovered+passLag
	})
}
