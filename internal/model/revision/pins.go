// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"fmt"
	"maps"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/records"
	"satld/internal/store/storepeek"
)

// pinsPrefix begins the IDs of the resources that hold Pins, as their labels.
const pinsPrefix = "pins."

// The strengths of a pin.
const (
	pinWanted = "wanted"
	pinNeeded = "needed"
)

// Pins name revisions that outlast limits.ServiceRevisions, and their service.
type Pins map[string]string

// Add pins a revision. One that is needed also stays beyond limits.Revisions.
func (p Pins) Add(serviceID string, number uint64, needed bool) {
	id := resourceID(serviceID, number)
	if needed {
		p[id] = pinNeeded
	} else if p[id] == "" {
		p[id] = pinWanted
	}
}

// Save replaces the pins of an owner.
func (p Pins) Save(tx store.Tx, owner string) error {
	id := pinsPrefix + owner
	old := store.GetResource(tx, id)
	switch {
	case old == nil && len(p) == 0:
		return nil
	case old == nil:
		if err := records.RegisterKind(tx, Kind, kindDescription); err != nil {
			return err
		}
		return store.CreateResource(tx, &api.Resource{ID: id, Kind: Kind, Annotations: api.Annotations{Name: "satl." + id, Labels: p}})
	case len(p) == 0:
		return store.DeleteResource(tx, id)
	case maps.Equal(old.Annotations.Labels, p):
		return nil
	}
	old.Annotations.Labels = p
	return store.UpdateResource(tx, old)
}

func allPins(tx store.ReadTx) Pins {
	all := Pins{}
	for r := range storepeek.EachResource(tx, pinsPrefix) {
		maps.Copy(all, r.Annotations.Labels)
	}
	return all
}

// Pinned returns a stored revision, also of a service that is gone, or nil.
func Pinned(tx store.ReadTx, serviceID string, number uint64) *Revision {
	r := store.GetResource(tx, resourceID(serviceID, number))
	if r == nil {
		return nil
	}
	return new(decode(r))
}

func resourceID(serviceID string, number uint64) string {
	return fmt.Sprint(idPrefix, serviceID, ".", number)
}
