// SPDX-License-Identifier: BSD-2-Clause

// Package served remembers which services have served, and since when they have not. The task history cannot
// tell: it is pruned, and does not show whether the user has stopped a service in between.
//
// The leader saves what each of its passes has seen, and package diagnosis decides what follows from it.
package served

import (
	"cmp"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// Each record is a resource in the store. Earlier releases ignore them.
const (
	kind     = "satl.served"
	idPrefix = "served."
)

// Record is the past of a service since the user last started it. It is zero until the service serves.
type Record struct {
	First time.Time // when it was first seen to serve
	Lost  time.Time `json:",omitzero"` // when it lost its last serving task; zero if it served at the last pass
	Last  Outage    `json:",omitzero"` // that has ended; zero during the next one
}

// Outage is a time without a serving task.
type Outage struct{ Start, End time.Time }

// Of returns the record of a service.
func Of(tx store.ReadTx, serviceID string) (Record, error) {
	r, err := records.Get[Record](tx, idPrefix+serviceID)
	if err != nil {
		return Record{}, err
	}
	return r, nil
}

// after returns the record that follows from a diagnosis. A new outage has begun after the previous pass.
func (r Record) after(d satl.Diagnosis, previous, now time.Time) Record {
	switch {
	case d.Serves() && !r.Lost.IsZero():
		return Record{First: cmp.Or(r.First, now), Last: Outage{r.Lost, now}}
	case d.Serves():
		return Record{First: cmp.Or(r.First, now), Last: r.Last}
	case d.OutageSince.IsZero(): // it was stopped, has completed, or has yet to serve
		return Record{}
	case r.Lost.IsZero() && d.OutageSince.Before(r.Last.End): // it was not over
		return Record{First: r.First, Lost: d.OutageSince}
	case r.Lost.IsZero():
		lost := loop.Later(d.OutageSince, previous)
		return Record{First: cmp.Or(r.First, lost), Lost: lost} // it may have served only between two passes
	}
	return r
}

// Save brings the records up to date with a status of all services. previous is the time of this leader's last pass, or zero.
func Save(db *store.MemoryStore, s satl.Status, previous time.Time) error {
	var changed map[string]Record
	db.View(func(tx store.ReadTx) { changed = changes(tx, s, cmp.Or(previous, s.At)) })
	return records.Replace(db, kind, idPrefix, changed)
}

// changes returns the records that differ from the stored ones, by the IDs of their services.
func changes(tx store.ReadTx, s satl.Status, previous time.Time) map[string]Record {
	changed := map[string]Record{}
	for _, d := range s.Services {
		old, err := Of(tx, d.ID)
		damaged := err != nil // the diagnosis has logged it
		if next := old.after(d, previous, s.At); next != old || damaged {
			changed[d.ID] = next
		}
	}
	for resource := range storepeek.EachResource(tx, idPrefix) {
		if id := strings.TrimPrefix(resource.ID, idPrefix); storepeek.Service(tx, id) == nil {
			changed[id] = Record{}
		}
	}
	return changed
}
