// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/internal/model/replica"
	"satld/internal/model/rolloutstate"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// replicaState is what the replica of a service with a schedule.Unnamed volume must keep.
type replicaState struct {
	id        replica.ID // the first that the service has had
	soleSince time.Time  // when it was last scaled down from several

	last   *process // that has run with the volume which counts
	writer *process // the last that has written to it, or nil
	fits   []int    // the versions that have run on its present files
}

func (r *replicaState) hasVolume() bool { return r.last != nil }

// binding reports whether the replica's tasks must have the volume of r.last.
func (r *replicaState) binding() bool { return r.hasVolume() && !r.last.givenUp() }

// observeReplica notices a task that has become the replica while it runs.
func (s *service) observeReplica() {
	if s.replica.binding() {
		return
	}
	for _, p := range s.running() {
		if p.isReplica() && !p.givenUp() {
			s.replica.runs(p)
		}
	}
}

// runs makes the volume of a process the one that counts.
func (r *replicaState) runs(p *process) {
	if !r.binding() {
		r.writer, r.fits = nil, nil
	}
	r.last, r.fits = p, append(r.fits, p.revision[schedule.Version])
}

// outOfTouch reports whether the machine has lacked its daemon or a leader since a time.
func (m *machine) outOfTouch(since time.Time) bool {
	return m.unled.After(since) || m.asleep.After(since) || m.lostManager.After(since)
}

// isReplica tells the replica from the further tasks of a service that was scaled up.
func (p *process) isReplica() bool {
	return p.revision.Has(schedule.Unnamed) && (p.hostname == string(p.service.replica.id) || p.adopted)
}

func (p *process) isFurther() bool {
	id := replica.ID(p.hostname)
	return id.IsFurther() && id.First() == p.service.replica.id
}

// checkFurther requires that a further replica has the volume of its own last process, and that of no other replica.
func (p *process) checkFurther() {
	for _, o := range p.service.processes {
		if o == p || o.started.IsZero() || o.givenUp() || !o.revision.Has(schedule.Unnamed) {
			continue
		}
		if sameReplica := o.hostname == p.hostname; sameReplica != p.sameData(o) {
			p.service.w.broken(sim.KeepsData, "%v has the volume %s, and %v has had %s", p, p.data, o, o.data)
		}
	}
}

// lacksData reports whether a process of the replica has another volume than the one that counts, or an incomplete copy.
func (p *process) lacksData() bool {
	r := &p.service.replica
	if !p.isReplica() || !r.binding() {
		return false
	}
	return !p.sameData(r.last) || r.writer != nil && !p.finds(r.writer)
}

// abandoned reports whether none of the running processes has the data.
func (r *replicaState) abandoned(running []*process) bool {
	return r.binding() && !slices.ContainsFunc(running, func(p *process) bool { return p.isReplica() && !p.lacksData() })
}

// checkReplica judges the host name and the unnamed volume of a process that starts.
func (p *process) checkReplica() {
	if !p.revision.Has(schedule.Unnamed) {
		return
	}
	s, r := p.service, &p.service.replica
	sole := s.replicas() == 1 && p.planned.After(r.soleSince)
	if (sole || !p.isFurther()) && p.hostname != string(r.id) {
		s.w.broken(sim.KeepsName, "%v has the host name %q instead of %s", p, p.hostname, r.id)
	}
	if p.isFurther() {
		p.checkFurther()
	}
	if p.lacksData() {
		s.w.broken(sim.KeepsData, "%v starts without the data of %v", p, r.last)
	}
	if p.isReplica() {
		r.runs(p)
	}
	if p.revision[schedule.Unnamed] == schedule.WrittenAtStart {
		p.writeUnnamed()
	}
}

func (p *process) writeUnnamed() {
	p.write()
	if r := &p.service.replica; p.isReplica() && r.hasVolume() && p.sameData(r.last) {
		r.writer, r.fits = p, []int{p.revision[schedule.Version]}
	}
}

// checkDowngrade requires that a rollback which the preset has chosen starts no version on the files of another one.
// It is called with the next spec, while the service still has the failed one.
func (s *service) checkDowngrade(rollout rolloutstate.State, next schedule.Service) {
	begins := rollout.Trigger == rolloutstate.Automatic && next != s.spec
	if !begins || s.spec[schedule.OnFailure] != schedule.PresetAction || s.spec[schedule.Replicas] != 1 {
		return
	}
	if r := &s.replica; r.binding() && r.writer != nil && !slices.Contains(r.fits, next[schedule.Version]) {
		s.w.broken(sim.KeepsData, "%s is rolled back to version %d, although %v has written", s.name, next[schedule.Version], r.writer)
	}
}
