// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// backup is the time in which a client keeps the container of a process stopped.
type backup struct {
	begun   time.Time
	copying bool // the stop has succeeded, and the start is not yet asked for
	ended   bool // its client has got the last answer to the start
	rolls   bool // a deploy was under way, or had left an old task, when it began

	// What has happened to the node since.
	drained, overdue, misplaced, lost bool
}

// observeBackup notes what may cost the task of a process its slot.
func (p *process) observeBackup() {
	b, node := p.backup, p.m.spec
	if b == nil {
		return
	}
	drained := !node.drained.IsZero()
	b.drained = b.drained || drained
	b.overdue = b.overdue || drained && !within(node.deadline-time.Second, node.drained)
	b.lost = b.lost || node.down
	b.misplaced = b.misplaced || slices.ContainsFunc(p.service.specsOf(p), func(c schedule.Service) bool { return !p.m.satisfies(c) })
}

// backUp plays schedule.BackUp; the caller holds the lock.
func (w *world) backUp(step schedule.Step) {
	for _, p := range w.tasksOf(step) {
		ofCompose := p.isReplica() || p.service.spec.Has(schedule.Compose)
		if !ofCompose || !p.m.awake() || !p.m.leaving.IsZero() || !p.signalled.IsZero() || p.backup != nil || p.awaitsEndOfBackup() {
			w.logf("  not sent for %v", p)
			continue
		}
		s, d := p.service, p.m.daemon
		p.released, p.backup = true, &backup{begun: time.Now(), rolls: s.unfinished || p.outdated || within(patience, s.changed)}
		w.faults.Go(func() {
			err := withPatience(func(ctx context.Context) error { return d.operator().StopContainer(ctx, p.taskID) })
			w.logf("  %v is stopped for a backup: %v", p, err)
			w.locked(func() { p.backup.copying = err == nil && !p.crashed() && p.m.daemon == d })
			time.Sleep(step.For)
			w.endBackup(p)
			w.locked(func() { p.backup.ended = true })
		})
	}
}

// awaitsEndOfBackup reports whether the client of an earlier backup is still going to start the container of a process.
func (p *process) awaitsEndOfBackup() bool {
	return slices.ContainsFunc(p.service.processes, func(o *process) bool {
		return o.taskID == p.taskID && o.backup != nil && !o.backup.ended
	})
}

func withPatience(call func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience) // a start may wait for a manager
	defer cancel()
	return call(ctx)
}

// endBackup starts the container of a process again, and repeats that until its node has started it or refused.
func (w *world) endBackup(p *process) {
	defer w.disturb()
	var wasHeld bool
	w.locked(func() { wasHeld, p.backup.copying = p.backup.copying, false })
	for ; ; time.Sleep(time.Second) {
		var d *daemon
		w.locked(func() {
			if p.m.awake() {
				d = p.m.daemon
			}
		})
		if d == nil {
			continue
		}
		w.disturb()
		err := withPatience(func(ctx context.Context) error { return d.operator().StartContainer(ctx, p.taskID) })
		w.logf("  end of the backup of %v: %v", p, err)
		refusal, refused := errors.AsType[*operator.Refusal](err)
		if err == nil {
			return
		}
		if refused && refusal.Status < http.StatusInternalServerError {
			w.locked(func() {
				if w.readSpecs(); wasHeld && refusal.Status != http.StatusNotModified && !p.mayLoseSlot() {
					w.broken(sim.StaysStopped, "%v cannot start after its backup: %v", p, err)
				}
			})
			return
		}
	}
}

// checkBackups judges a process that starts while the container of its slot may be stopped for a backup.
func (p *process) checkBackups() {
	for _, o := range p.service.processes {
		sameSlot := o.slot == p.slot && (p.slot != 0 || o.m == p.m)
		if !sameSlot || o.backup == nil || !o.backup.copying {
			continue
		}
		resumes := p.service.suspension.begun.After(o.backup.begun) // the user has stopped and started its service
		if o.taskID == p.taskID && !resumes || !o.mayLoseSlot() {
			p.m.w.broken(sim.StaysStopped, "%v starts while %v is stopped for a backup", p, o)
		}
	}
}

// mayLoseSlot reports whether the task of a process may get a successor during its backup.
func (p *process) mayLoseSlot() bool {
	p.observeBackup()
	s, b := p.service, p.backup
	deployed := b.rolls || s.changed.After(b.begun) || s.removing
	orderedBefore := !p.ordered.IsZero() && (p.ordered.Before(p.exit.At.Add(propagation)) || p.m.outOfTouch(b.begun.Add(-reconnection)) && b.drained)
	switch {
	case deployed, orderedBefore, b.misplaced, p.givenUp():
		return true
	case s.hasData(p.revision):
		return b.overdue
	}
	return b.drained || b.lost || !p.recovers().IsZero() // its successor may have been on its way
}
