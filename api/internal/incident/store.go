// SPDX-License-Identifier: BSD-2-Clause

// Package incident records what has happened to a cluster: outages, crashes, failed runs, deploys and faults of nodes.
// It has no rules about health.
//
// Each pass of the leader turns the status into sightings, and folds these into a journal, together with the crashes and
// revisions in the store. The sightings then name their incidents, and package notify makes its messages of them.
// The timeline of a service is computed from its incidents and its pauses.
//
// Rules: docs/reference/incidents.md.
package incident

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/stacks"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// Each incident is a resource in the store. Only managers have them, backups include them, and earlier releases ignore them.
const (
	kind     = "satl.incident"
	idPrefix = "incident."
)

// resourceID returns IDs that sort as their numbers do.
func resourceID(number uint64) string { return fmt.Sprintf("%s%012d", idPrefix, number) }

// Reader reads the incidents in a store. The zero value is ready, and safe for concurrent use.
type Reader struct {
	mu      sync.Mutex
	decoded map[*api.Resource]*entry
	paused  map[*api.Resource]pauses
}

// journal returns the stored incidents. It decodes only those that have changed.
func (r *Reader) journal(tx store.ReadTx, now time.Time) *journal {
	r.mu.Lock()
	defer r.mu.Unlock()
	var all []*entry
	decoded := make(map[*api.Resource]*entry, len(r.decoded))
	for resource := range storepeek.EachResource(tx, idPrefix) {
		e := r.decoded[resource]
		if e == nil {
			e = decode(resource)
		}
		all, decoded[resource] = append(all, e), e
	}
	r.decoded = decoded
	return newJournal(all, now)
}

// decode returns the entry in a resource. One that cannot be read says so, and expires like any other.
func decode(r *api.Resource) *entry {
	e := new(entry)
	if err := records.Decode(r, e); err != nil {
		at := swarmspec.Time(r.Meta.CreatedAt)
		e = &entry{key: key{Subject: satl.Subject{Type: satl.SubjectCluster}}, Kind: satl.FindingDegraded, Start: at, End: at, Causes: []satl.Cause{{Text: err.Error()}}}
		e.Number, _ = strconv.ParseUint(strings.TrimPrefix(r.ID, idPrefix), 10, 64) // save has written it
	}
	return e
}

// save writes what has changed in a journal, and deletes what has expired.
func (j *journal) save(s *store.MemoryStore) error {
	changed := j.changed()
	expired, _ := j.expired()
	if len(changed)+len(expired) == 0 && j.addresses == nil {
		return nil
	}
	return s.Batch(func(b *store.Batch) error {
		for _, e := range changed {
			if err := b.Update(func(tx store.Tx) error { return records.Put(tx, kind, resourceID(e.Number), e) }); err != nil {
				return err
			}
		}
		for _, e := range expired {
			if err := b.Update(func(tx store.Tx) error { return store.DeleteResource(tx, resourceID(e.Number)) }); err != nil {
				return err
			}
		}
		if j.addresses == nil {
			return nil
		}
		return b.Update(func(tx store.Tx) error { return records.Put(tx, kind, addressesID, j.addresses) })
	})
}

// List returns the incidents that lasted at or after a time, of the named services, stacks and nodes or else all.
func (r *Reader) List(tx store.ReadTx, since, now time.Time, names ...string) (satl.Incidents, error) {
	j := r.journal(tx, now)
	for _, name := range names {
		recorded := slices.ContainsFunc(j.entries, func(e *entry) bool { return e.named(name) })
		if name == "" || !recorded && !exists(tx, name) {
			return satl.Incidents{}, fault.NotFound("no service, stack or node is named %q", name)
		}
	}
	list := satl.Incidents{At: now, Since: since, Incidents: []satl.Incident{}}
	reboots := j.rebootsOf()
	for _, e := range j.entries {
		selected := len(names) == 0 || slices.ContainsFunc(names, e.named)
		if selected && (e.open() || !e.End.Before(since)) {
			list.Incidents = append(list.Incidents, e.shownWith(reboots[e.Number], now))
		}
	}
	slices.SortStableFunc(list.Incidents, func(a, b satl.Incident) int { return a.Start.Compare(b.Start) })
	if _, horizon := j.expired(); since.Before(horizon) {
		list.Warnings = []string{"incidents that ended before " + horizon.In(since.Location()).Format(time.RFC3339) + " are not kept"}
	}
	return list, nil
}

func (e *entry) named(name string) bool {
	return strings.EqualFold(e.Name, name) || e.Stack == name
}

func exists(tx store.ReadTx, name string) bool {
	node := slices.ContainsFunc(storepeek.Nodes(tx), func(n *api.Node) bool { return objects.HostName(n) == name })
	return node || storepeek.ServiceNamed(tx, name) != nil || len(stacks.Services(tx, name)) > 0
}

// Ends returns when incidents have ended, by ID.
func (r *Reader) Ends(tx store.ReadTx) map[string]time.Time {
	ends := map[string]time.Time{}
	for _, e := range r.journal(tx, time.Time{}).entries {
		if !e.open() {
			ends[e.id()] = e.End
		}
	}
	return ends
}

// AddNotes notes the repeated crashes of a status's services. Between two of them, a service is healthy.
func (r *Reader) AddNotes(tx store.ReadTx, s *satl.Status) {
	for _, f := range r.journal(tx, s.At).repeatedCrashes(s.Services) {
		d := &s.Services[slices.IndexFunc(s.Services, func(d satl.Diagnosis) bool { return d.Name == f.Name })]
		text := fmt.Sprintf("%s, for %v: %s", f.Title, s.At.Sub(f.Since).Round(time.Second), f.Cause)
		d.Notes = slices.Insert(d.Notes, 0, satl.Note{Kind: satl.Crashes, Text: text, Advice: "See `satl incidents " + d.Name + "`."})
	}
}
