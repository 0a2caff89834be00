// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// The pauses of each service are a resource in the store, under its ID. Those of a removed service wait under its name
// for the next service with that name, because `compose down` and `up` change the ID. A leader of 0.7.0 deletes these.
const (
	pausesKind    = "satl.pauses"
	pausesPrefix  = "pauses."
	removedPrefix = "removed."
	// maxRemoved limits the removed services whose pauses are kept. Each one-off run is such a service.
	maxRemoved = 1000
)

// removedKey returns what stands for the ID of a removed service. The store ignores the case of names.
func removedKey(name string) string { return removedPrefix + strings.ToLower(name) }

// pauses are the times in which a service did not serve, even without an incident. Only its timeline needs them.
type pauses struct {
	Name    string    `json:",omitempty"` // of the service
	Since   time.Time // when it was first seen to serve, to be idle or to be down. It is zero until then
	Idle    stopwatch `json:",omitzero"` // it was not meant to serve
	Outages stopwatch `json:",omitzero"` // an update that stops its only task first is no incident for a minute

	damage error // why the resource cannot be read
}

// pausesByID has the pauses of all services, by their IDs or by removedKey.
type pausesByID map[string]pauses

// pauses returns the stored ones.
func (r *Reader) pauses(tx store.ReadTx) pausesByID {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, decoded := make(pausesByID, len(r.paused)), make(map[*api.Resource]pauses, len(r.paused))
	for resource := range storepeek.EachResource(tx, pausesPrefix) {
		p, known := r.paused[resource]
		if !known {
			if err := records.Decode(resource, &p); err != nil {
				p = pauses{damage: err}
			}
		}
		all[strings.TrimPrefix(resource.ID, pausesPrefix)], decoded[resource] = p, p
	}
	r.paused = decoded
	return all
}

// after returns the pauses that follow from a diagnosis. What is new has happened between the previous pass and now.
func (p pauses) after(tx store.ReadTx, d satl.Diagnosis, previous, now time.Time) pauses {
	within := func(at time.Time) time.Time { return loop.Later(loop.Earlier(at, now), previous) }
	switch {
	case d.Job, d.Idle != "":
		p.Since = cmp.Or(p.Since, now)
		p.Outages.stop(within(d.Since))
		p.Idle.start(within(d.Since))
	case d.Serves() && p.Since.IsZero():
		record, _ := served.Of(tx, d.ID) // an earlier release may have watched it; the diagnosis has logged an error
		p.Since = cmp.Or(record.First, now)
	case d.Serves() && (p.Idle.runs() || p.Outages.runs()):
		back := within(runningSince(tx, d.ID, previous, now))
		p.Idle.stop(back)
		p.Outages.stop(back)
	case !d.OutageSince.IsZero() && d.OutageSince.Before(now): // it is now while a worker rests between two runs
		p.Since = cmp.Or(p.Since, now)
		p.Idle.stop(within(d.OutageSince))
		p.Outages.start(within(d.OutageSince))
	case d.State == satl.Down && p.Since.IsZero(): // it has never served. Its incident has the outage
		p.Since = loop.Earlier(cmp.Or(d.Since, now), now)
		p.Idle.start(p.Since)
	}
	return p
}

// runningSince returns the earliest time after the previous pass at which a running task of a service has reported, or else now.
func runningSince(tx store.ReadTx, serviceID string, previous, now time.Time) time.Time {
	first := now
	for _, t := range storepeek.TasksOf(tx, serviceID) {
		runs := t.Status.State == api.TaskStateRunning && t.DesiredState == api.TaskStateRunning
		if at := task.Since(t); runs && at.After(previous) {
			first = loop.Earlier(first, at)
		}
	}
	return first
}

// of returns the pauses of a service. Until it has its own, they are those of the last service with its name.
func (all pausesByID) of(id, name string) pauses {
	if own, ok := all[id]; ok {
		return own
	}
	return all[removedKey(name)]
}

// retire moves the pauses of removed services to their names. They are idle from the given time on.
func (all pausesByID) retire(tx store.ReadTx, at time.Time) {
	for id, p := range all {
		if strings.HasPrefix(id, removedPrefix) || storepeek.Service(tx, id) != nil {
			continue
		}
		delete(all, id)
		if p.Name != "" { // 0.7.0 has stored none
			p.Outages.stop(at)
			p.Idle.start(at)
			all[removedKey(p.Name)] = p
		}
	}
}

// expire drops the pauses of removed services beyond the limits, beginning with those that have been idle longest.
func (all pausesByID) expire(now time.Time) {
	var removed []string
	for id := range all {
		if strings.HasPrefix(id, removedPrefix) {
			removed = append(removed, id)
		}
	}
	slices.SortFunc(removed, func(a, b string) int { return cmp.Or(all[b].Idle.Since.Compare(all[a].Idle.Since), cmp.Compare(a, b)) })
	for i, id := range removed {
		if i >= maxRemoved || now.Sub(all[id].Idle.Since) > maxAge {
			delete(all, id)
		}
	}
}

// changedPauses returns the pauses that differ from the stored ones after a status of all services. Those to delete are zero.
func (r *Reader) changedPauses(tx store.ReadTx, s satl.Status, previous time.Time, log *slog.Logger) pausesByID {
	stored := r.pauses(tx)
	all := maps.Clone(stored)
	all.retire(tx, previous)
	for _, d := range s.Services {
		if storepeek.Service(tx, d.ID) == nil { // it was removed after the status
			continue
		}
		next := all.of(d.ID, d.Name).after(tx, d, previous, s.At)
		if next.damage != nil {
			log.Warn("cannot read when service has paused; replacing the record", "service", d.Name, "err", next.damage)
		}
		next.Name, next.damage = d.Name, nil
		delete(all, removedKey(d.Name))
		all[d.ID] = next
		if next.Since.IsZero() { // there is nothing to keep yet
			delete(all, d.ID)
		}
	}
	all.expire(s.At)
	return all.changesFrom(stored)
}

// changesFrom returns the pauses that differ from the stored ones. Those that are gone are zero.
func (all pausesByID) changesFrom(stored pausesByID) pausesByID {
	changed := pausesByID{}
	for id, p := range all {
		if !reflect.DeepEqual(stored[id], p) {
			changed[id] = p
		}
	}
	for id := range stored {
		if _, kept := all[id]; !kept {
			changed[id] = pauses{}
		}
	}
	return changed
}
