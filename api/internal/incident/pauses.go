// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"cmp"
	"log/slog"
	"reflect"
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

// The pauses of each service are a resource in the store. Earlier releases ignore them.
const (
	pausesKind   = "satl.pauses"
	pausesPrefix = "pauses."
)

// pauses are the times in which a service did not serve, even without an incident. Only its timeline needs them.
type pauses struct {
	Since   time.Time // when it was first seen to serve, or to be idle. It is zero until then
	Idle    stopwatch `json:",omitzero"` // it was not meant to serve
	Outages stopwatch `json:",omitzero"` // an update that stops its only task first is no incident for a minute

	damage error // why the resource cannot be read
}

// pauses returns the stored ones, by the IDs of their services.
func (r *Reader) pauses(tx store.ReadTx) map[string]pauses {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, decoded := make(map[string]pauses, len(r.paused)), make(map[*api.Resource]pauses, len(r.paused))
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
	case d.Serving > 0 && p.Since.IsZero():
		record, _ := served.Of(tx, d.ID) // an earlier release may have watched it; the diagnosis has logged an error
		p.Since = cmp.Or(record.First, now)
	case d.Serving > 0 && (p.Idle.runs() || p.Outages.runs()):
		back := within(runningSince(tx, d.ID, previous, now))
		p.Idle.stop(back)
		p.Outages.stop(back)
	case !d.OutageSince.IsZero() && d.OutageSince.Before(now): // it is now while a worker rests between two runs
		p.Since = cmp.Or(p.Since, now)
		p.Idle.stop(within(d.OutageSince))
		p.Outages.start(within(d.OutageSince))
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

// changedPauses returns the pauses that differ from the stored ones after a status of all services. Those of a removed service are zero.
func (r *Reader) changedPauses(tx store.ReadTx, s satl.Status, previous time.Time, log *slog.Logger) map[string]pauses {
	stored, changed := r.pauses(tx), map[string]pauses{}
	for _, d := range s.Services {
		old := stored[d.ID]
		next := old.after(tx, d, previous, s.At)
		if next.damage != nil {
			log.Warn("cannot read when service has paused; replacing the record", "service", d.Name, "err", next.damage)
			next.damage = nil
		}
		if next.Since.IsZero() { // there is nothing to keep yet
			next = pauses{}
		}
		if !reflect.DeepEqual(old, next) {
			changed[d.ID] = next
		}
	}
	for id := range stored {
		if storepeek.Service(tx, id) == nil {
			changed[id] = pauses{}
		}
	}
	return changed
}
