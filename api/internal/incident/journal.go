// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/util/loop"
)

const (
	// maxAge and maxEnded limit the incidents that have ended.
	maxAge, maxEnded = 90 * 24 * time.Hour, 2000
	// recurrence is how soon an incident must begin again, for a cause that it has had, to continue.
	recurrence = 15 * time.Minute
	// lookBack is the age up to which crashes and deploys are taken from the store.
	lookBack = time.Hour
)

// journal is the incidents during one pass. It reads no clock, and only save writes to the store.
type journal struct {
	now     time.Time
	entries []*entry       // in the order of their numbers. They are shared, so only edit may change one
	latest  map[key]int    // indexes of entries
	before  map[int]*entry // what edit has replaced; nil for a new entry

	addresses map[string]string // of the nodes, by ID; nil unless they have changed
}

func newJournal(stored []*entry, now time.Time) *journal {
	j := &journal{now: now, entries: slices.Clone(stored), latest: map[key]int{}, before: map[int]*entry{}}
	for i, e := range stored {
		j.latest[e.key] = i
	}
	return j
}

// last returns the latest entry with a key, or nil.
func (j *journal) last(k key) *entry {
	if i, ok := j.latest[k]; ok {
		return j.entries[i]
	}
	return nil
}

// edit returns an entry that may be changed.
func (j *journal) edit(i int) *entry {
	if _, copied := j.before[i]; !copied {
		e := *j.entries[i]
		e.Causes, e.Counted = slices.Clone(e.Causes), maps.Clone(e.Counted)
		j.before[i], j.entries[i] = j.entries[i], &e
	}
	return j.entries[i]
}

// add begins an incident.
func (j *journal) add(k key, at time.Time) *entry {
	i := len(j.entries)
	e := &entry{key: k, Number: 1}
	if i > 0 {
		e.Number = j.entries[i-1].Number + 1
	}
	if earlier := j.last(k); earlier != nil {
		e.Counted = maps.Clone(earlier.Counted)
	}
	e.begin(at)
	j.entries, j.latest[k], j.before[i] = append(j.entries, e), i, nil
	return e
}

// ongoing returns the open incident with a key. If there is none, one begins or continues at the time of f.
func (j *journal) ongoing(k key, f satl.Finding) *entry {
	last := j.last(k)
	switch {
	case last == nil:
		return j.add(k, f.Since)
	case last.open():
		return j.edit(j.latest[k])
	}
	at := loop.Later(f.Since, last.End)
	recurs := at.Sub(last.End) < recurrence && last.hasCause(f)
	crashesOn := slices.Contains(CrashProblems, f.Problem) && j.stillCrashes(last, at)
	if !recurs && !crashesOn {
		return j.add(k, at)
	}
	e := j.edit(j.latest[k])
	e.saveOverload(j.now)
	e.begin(at)
	return e
}

// observation is what a pass has learned.
type observation struct {
	satl.Status
	previous time.Time            // of this leader's last pass, if any
	healthy  map[string]time.Time // when this leader last saw each service so, by ID
	crashes  map[string]crashes   // those that are not counted yet, by service
	reboots  map[string]reboot
	deploys  []deploy
}

// lastUp returns the earliest start of an outage that this pass is the first to see. d is its service, or nil.
func (o observation) lastUp(d *satl.Diagnosis) time.Time {
	if d != nil && !d.OutageSince.IsZero() { // it may have counted as updating at first
		return d.OutageSince
	}
	return cmp.Or(o.previous, o.At)
}

// advance brings the journal up to date, and returns the findings of the incidents that last.
func (j *journal) advance(o observation) []Sighting {
	services := make(map[satl.Subject]*satl.Diagnosis, len(o.Services))
	for i, d := range o.Services {
		services[Service(d.Name)] = &o.Services[i]
	}
	for _, d := range o.deploys {
		j.recordDeploy(d)
	}
	for _, d := range o.Services {
		j.recordReboot(d, o.reboots[d.ID])
		j.followOverload(d)
		j.recordCrashes(d, o.crashes[d.Name])
	}
	found := Find(o.Status)
	present := map[key]bool{}
	for i, s := range found {
		present[key{s.Subject, s.topic}] = true
		if e := j.recordSighting(s, services[s.Subject], o); e != nil {
			found[i].Incident = e.id()
		}
	}
	j.linkReboots(o)
	for k, i := range j.latest {
		if !j.entries[i].open() {
			continue
		}
		d := services[k.Subject]
		if at := j.endOf(k, d, o); !present[k] && !at.IsZero() {
			j.edit(i).end(at)
		} else if d != nil && d.Serves() {
			j.edit(i).Down.stop(j.now)
		}
	}
	return append(found, j.repeatedCrashes(o.Services)...)
}

// recordSighting adds a sighting to its incident, and returns that. d is its service, or nil.
func (j *journal) recordSighting(s Sighting, d *satl.Diagnosis, o observation) *entry {
	if s.topic == topicDeploy {
		return j.explainDeploy(s.Finding)
	}
	if s.Since.IsZero() || s.Since.After(j.now) {
		s.Since = j.now
	}
	// If the new task hangs too, the time in which the service seemed healthy counts as downtime.
	hung := d != nil && d.State == satl.Down && !d.OutageSince.IsZero() && s.Problem == satl.ProbeFails && d.OutageSince.Before(o.healthy[d.ID])
	if hung {
		s.Since = d.OutageSince
	} else if d != nil { // some diagnoses only know when the task started
		s.Since = loop.Later(s.Since, o.healthy[d.ID])
	}
	e := j.ongoing(key{s.Subject, s.topic}, s.Finding)
	if d != nil && d.Problem != nil {
		e.weigh(s.Finding, d.Problem.Tentative)
		e.noteDeploy(d.Problem)
	}
	e.note(s.Finding)
	if d != nil {
		e.Stack, e.Job, e.Machine = d.Stack, d.Job, cmp.Or(LostNode(*d), e.Machine)
	}
	if s.Kind != satl.FindingDown || d != nil && d.Serves() { // it may serve between its crashes
		return e
	}
	if stored := j.before[j.latest[e.key]]; stored != nil && stored.open() { // it was not down at the last pass
		s.Since = loop.Later(s.Since, o.lastUp(d))
	}
	if n := len(e.Down.Spans); n > 0 && s.Since.Before(e.Down.Spans[n-1].End) && !hung { // the outage has resumed, and its start is counted
		s.Since = loop.Later(e.Down.Spans[n-1].End, o.previous)
	}
	e.Down.start(loop.Later(s.Since, e.Active.Since))
	return e
}

// endOf returns when an incident without a sighting has ended, or zero if that is not certain yet. d is its service, or nil.
func (j *journal) endOf(k key, d *satl.Diagnosis, o observation) time.Time {
	silent := func(n satl.NodeStatus) bool { return Node(n.Name) == k.Subject && n.State != swarm.NodeStateReady }
	switch {
	case slices.ContainsFunc(o.Nodes, silent):
		return time.Time{}
	case d == nil:
		return j.now
	case k.Topic == topicDeploy, d.State == satl.Updating && d.Serving < d.Desired:
		return time.Time{}
	case d.State.Settled() && d.Since.After(o.previous) && d.Since.After(j.last(k).Active.Since) && d.Since.Before(j.now):
		return d.Since
	}
	return j.now
}

// changed returns the entries that differ from the stored ones.
func (j *journal) changed() (all []*entry) {
	for _, i := range slices.Sorted(maps.Keys(j.before)) {
		if !reflect.DeepEqual(j.before[i], j.entries[i]) {
			all = append(all, j.entries[i])
		}
	}
	return all
}

// expired returns the entries beyond the limits, and the time up to which some may have been deleted.
func (j *journal) expired() (old []*entry, horizon time.Time) {
	ended := slices.DeleteFunc(slices.Clone(j.entries), (*entry).open)
	byEnd := func(a, b *entry) int { return a.End.Compare(b.End) }
	if surplus := len(ended) - maxEnded; surplus > 0 { // only until the next save, so most passes sort nothing
		slices.SortStableFunc(ended, byEnd)
		old, ended = slices.Clone(ended[:surplus]), ended[surplus:]
	}
	horizon = j.now.Add(-maxAge)
	if len(ended) == maxEnded {
		horizon = loop.Later(horizon, slices.MinFunc(ended, byEnd).End)
	}
	for _, e := range ended {
		if e.End.Before(horizon) {
			old = append(old, e)
		}
	}
	return old, horizon
}
