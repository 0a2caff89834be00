// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/internal/model/replica"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// claimDelay is how long a node that is in touch may take to tell the leader of a first write.
const claimDelay = 2 * time.Second

// replicaState is what the replica of a service with a schedule.Unnamed volume must keep.
type replicaState struct {
	id        replica.ID // the first that the service has had
	soleSince time.Time  // when it was last scaled down from several

	first, last *process  // that have written to the volume which counts
	since       time.Time // of the first write
	reported    bool      // the leader must know of that
	forked      bool      // a node was out of touch, and so two volumes have data. satld may choose either
	lastCopy    time.Time // when a process last wrote to an empty volume
}

func (r *replicaState) written() bool { return r.last != nil }

// binding reports whether the replica's tasks must have the data of r.last.
func (r *replicaState) binding() bool { return r.written() && !r.forked && !r.last.givenUp() }

func (r *replicaState) observe() {
	if r.written() && !within(claimDelay, r.since) && !r.first.m.outOfTouch(time.Now().Add(-reconnection)) {
		r.reported = true
	}
}

// outOfTouch reports whether the machine has lacked its daemon or a leader since a time.
func (m *machine) outOfTouch(since time.Time) bool {
	return m.unled.After(since) || m.asleep.After(since) || m.lostManager.After(since)
}

// isReplica tells the replica from the further tasks of a service that was scaled up.
func (p *process) isReplica() bool {
	return p.revision.Has(schedule.Unnamed) && (p.hostname == string(p.service.replica.id) || p.adopted)
}

// lacksData reports whether another task of the replica has written to a volume that p has not got.
func (p *process) lacksData() bool {
	r := &p.service.replica
	return p.isReplica() && r.written() && (r.forked || p.data != r.last.data && p.planned.After(r.first.planned))
}

// abandoned reports whether none of the running processes has the data, nor is older than that.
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
	if sole && p.hostname != string(r.id) {
		s.w.broken(sim.KeepsName, "%v has the host name %q instead of %s", p, p.hostname, r.id)
	}
	if p.isReplica() && r.binding() && !p.finds(r.last) {
		p.checkEmptyStart()
	}
	if p.revision[schedule.Unnamed] == schedule.WrittenAtStart {
		p.writeUnnamed()
	}
}

// checkEmptyStart judges a process of the replica that starts without its data.
func (p *process) checkEmptyStart() {
	s, r := p.service, &p.service.replica
	switch {
	case !r.reported && r.first.m.outOfTouch(r.since.Add(-reconnection)), p.m.outOfTouch(r.since) && p.planned.Before(r.since):
		r.forked = true
	case !s.spec.Has(schedule.StopFirst) && within(claimDelay, r.since):
	// Tasks may overlap until the leader knows of the data. This one has to be replaced.
	default:
		s.w.broken(sim.KeepsData, "%v starts without the data of %v", p, r.last)
	}
}

// writeUnnamed writes to the unnamed volume. If overlapping tasks each write to their own, that of the older one counts.
func (p *process) writeUnnamed() {
	r := &p.service.replica
	inherited := slices.ContainsFunc(p.service.processes, func(o *process) bool { return o.taskID != p.taskID && p.finds(o) })
	p.write()
	if !p.isReplica() {
		return
	}
	if !inherited {
		r.lastCopy = time.Now()
	}
	showsChoice := r.forked && p.planned.After(r.lastCopy.Add(claimDelay))
	switch {
	case !r.written(), r.last.givenUp(), showsChoice:
		r.begin(p)
	case p.finds(r.last):
		r.last = p
	case p.planned.Before(r.first.planned):
		forked := r.forked || p.m.outOfTouch(p.started)
		r.begin(p)
		r.forked = forked
	}
}

// begin makes the volume of a process the one that counts.
func (r *replicaState) begin(p *process) {
	r.first, r.last, r.since, r.reported, r.forked = p, p, time.Now(), false, false
}
