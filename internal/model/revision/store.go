// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// Kind is that of the resources that hold revisions. Their IDs are "revision.SERVICE-ID.NUMBER".
const Kind = "satl.revision"

const (
	idPrefix        = "revision."
	kindDescription = "specs of services"
	// labelNeeded marks the current and the stable revision, which stay whatever room they take.
	labelNeeded = "satl.revision.needed"
	// maxSweep is how many revisions of other services one transaction deletes.
	maxSweep = 100
)

// record is the payload of a resource.
type record struct {
	Revision
	Encoded []byte // the spec, as a protocol buffer
}

// Read returns the history of a service. The outcome of its current revision is the last one recorded.
// If tx is nil, it has only what the service itself tells.
func Read(tx store.ReadTx, s *api.Service) History {
	return read(tx, s, func(*api.Resource) bool { return true })
}

// Stored returns all recorded revisions, also the pinned ones of services that are gone.
func Stored(tx store.ReadTx) (all []Revision) {
	for r := range storepeek.EachResource(tx, idPrefix) {
		all = append(all, decode(r))
	}
	return all
}

// Settled reports whether the spec of a service is recorded as completed. It decodes at most two revisions.
func Settled(tx store.ReadTx, s *api.Service) bool {
	return read(tx, s, isNeeded).Current().Outcome == Completed
}

func read(tx store.ReadTx, s *api.Service, wanted func(*api.Resource) bool) History {
	var h History
	if tx == nil {
		return h.catchUp(s)
	}
	for r := range storepeek.EachResource(tx, idPrefix+s.ID+".") {
		if wanted(r) {
			h = append(h, decode(r))
		}
	}
	slices.SortFunc(h, func(a, b Revision) int { return cmp.Compare(a.Number, b.Number) })
	return h.catchUp(s)
}

// decode returns the revision in a resource. One that cannot be read has failed for that reason,
// so that it is shown, and keeps no service from being updated.
func decode(r *api.Resource) Revision {
	rec := record{Revision: Revision{Spec: new(api.ServiceSpec), saved: true}}
	if err := errors.Join(json.Unmarshal(r.Payload.GetValue(), &rec), rec.Spec.Unmarshal(rec.Encoded)); err != nil {
		_, number := split(r.ID)
		return Revision{Number: number, Outcome: Failed, Reason: "its record cannot be read: " + err.Error(), Spec: new(api.ServiceSpec), saved: true}
	}
	return rec.Revision
}

// split returns the parts of a resource's ID.
func split(id string) (serviceID string, number uint64) {
	serviceID, digits, _ := strings.Cut(strings.TrimPrefix(id, idPrefix), ".")
	number, _ = strconv.ParseUint(digits, 10, 64) // Save has written them
	return serviceID, number
}

// Save writes what has changed in the history of a service, and deletes the revisions beyond the limits.
func (h History) Save(tx store.Tx, serviceID string) error {
	if err := records.RegisterKind(tx, Kind, kindDescription); err != nil {
		return err
	}
	needed := func(i int) bool { return &h[i] == h.Current() || &h[i] == h.Stable() }
	excess, grown := len(h)-limits.ServiceRevisions, false
	pins := allPins(tx)
	for i, r := range h {
		id := resourceID(serviceID, r.Number)
		old := store.GetResource(tx, id)
		expired := excess > 0 && !needed(i)
		if expired {
			excess--
		}
		var err error
		switch {
		case expired && pins[id] == "":
			if old != nil {
				err = store.DeleteResource(tx, id)
			}
		case old == nil || !r.saved || isNeeded(old) != needed(i):
			grown = grown || old == nil
			err = put(tx, id, old, r, needed(i))
		}
		if err != nil {
			return fmt.Errorf("store revision %d: %w", r.Number, err)
		}
	}
	if !grown {
		return nil
	}
	_, err := sweep(tx, pins)
	return err
}

func isNeeded(r *api.Resource) bool { return r.Annotations.Labels[labelNeeded] != "" }

// put stores a revision. old is its resource so far, or nil.
func put(tx store.Tx, id string, old *api.Resource, r Revision, needed bool) error {
	spec, err := r.Spec.Marshal()
	if err != nil {
		return err
	}
	payload, err := json.Marshal(record{r, spec})
	if err != nil {
		return err
	}
	resource := &api.Resource{ID: id, Kind: Kind, Annotations: api.Annotations{Name: "satl." + id}, Payload: &gogotypes.Any{TypeUrl: Kind + "/v1", Value: payload}}
	if needed {
		resource.Annotations.Labels = map[string]string{labelNeeded: "true"}
	}
	if old == nil {
		return store.CreateResource(tx, resource)
	}
	resource.Meta = old.Meta
	return store.UpdateResource(tx, resource)
}

// Sweep deletes the revisions of services that are gone, unless they are pinned.
func Sweep(s *store.MemoryStore) (err error) {
	for more := true; more && err == nil; {
		err = s.Update(func(tx store.Tx) (err error) {
			more, err = sweep(tx, allPins(tx))
			return err
		})
	}
	return err
}

// sweep also deletes the oldest revisions for which there is no room. more reports whether it has left some for later.
func sweep(tx store.Tx, pins Pins) (more bool, _ error) {
	var drop, optional []*api.Resource
	for r := range storepeek.EachResource(tx, idPrefix) {
		serviceID, _ := split(r.ID)
		gone := storepeek.Service(tx, serviceID) == nil
		switch {
		case pins[r.ID] == pinNeeded:
		case gone && pins[r.ID] == "":
			drop = append(drop, r)
		case gone || !isNeeded(r):
			optional = append(optional, r)
		}
	}
	slices.SortFunc(optional, func(a, b *api.Resource) int { return b.Meta.CreatedAt.Compare(a.Meta.CreatedAt) })
	room := limits.Revisions.Bytes
	for _, r := range optional {
		if room -= limits.Stored(r); room < 0 {
			drop = append(drop, r)
		}
	}
	for _, r := range drop[:min(len(drop), maxSweep)] {
		if err := store.DeleteResource(tx, r.ID); err != nil {
			return false, err
		}
	}
	return len(drop) > maxSweep, nil
}
