// SPDX-License-Identifier: BSD-2-Clause

package volumestate

import (
	"errors"
	"slices"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/records"
)

// Hold keeps tasks from using a volume, while it is moved or rolled back.
type Hold struct {
	ID     string // of the move
	Volume string
	NodeID string
	Reason string // shown by `service ps`, such as "volume data is moving to node n2"
}

// StoredHold is a hold in the store. When it ends, it stays until the nodes have finished the move:
// until then, no task may use the volume there.
type StoredHold struct {
	Hold
	MovedTo    string   `json:",omitempty"` // the node that has the volume in the end; "" while the hold lasts
	MovedFrom  []string `json:",omitempty"` // see Location
	Unfinished []string `json:",omitempty"` // nodes that have not finished the move
}

func (h StoredHold) decided() bool { return h.MovedTo != "" }

// moved reports whether the volume has left its node.
func (h StoredHold) moved() bool { return h.decided() && h.MovedTo != h.NodeID }

// On reports whether tasks on a node must not use the volume.
func (h StoredHold) On(nodeID string) bool {
	return !h.decided() && h.NodeID == nodeID || slices.Contains(h.Unfinished, nodeID)
}

// finishes reports whether a node has to finish the move now. The old node keeps its data until the
// new one has the volume.
func (h StoredHold) finishes(nodeID string) bool {
	return slices.Contains(h.Unfinished, nodeID) && (nodeID == h.MovedTo || !slices.Contains(h.Unfinished, h.MovedTo))
}

// withoutRemoved returns the hold without the nodes that were removed from the cluster. If the new
// node was removed before it had the volume, that is still on the old one.
func (h StoredHold) withoutRemoved(tx store.ReadTx) StoredHold {
	removed := func(id string) bool { return store.GetNode(tx, id) == nil }
	if slices.Contains(h.Unfinished, h.MovedTo) && removed(h.MovedTo) {
		h.MovedTo = h.NodeID
	}
	h.Unfinished = slices.DeleteFunc(slices.Clone(h.Unfinished), removed)
	return h
}

// move returns where the volume is, given where the nodes have reported it: those that have not
// finished the move do not know about it.
func (h StoredHold) move(on []Location) []Location {
	if !h.decided() {
		return on
	}
	on = slices.DeleteFunc(on, func(l Location) bool { return slices.Contains(h.Unfinished, l.NodeID) })
	if slices.Contains(h.Unfinished, h.MovedTo) {
		on = append(on, Location{Volume: h.Volume, NodeID: h.MovedTo, MovedFrom: h.MovedFrom})
	}
	return on
}

// store writes the hold with the nodes that have not finished the move, or deletes it if all have.
func (h StoredHold) store(tx store.Tx, unfinished []string) error {
	h.Unfinished = unfinished
	if h.decided() && len(unfinished) == 0 {
		return store.DeleteResource(tx, h.ID)
	}
	return records.Put(tx, holdKind, h.ID, h)
}

// end decides which node has the volume.
func (h StoredHold) end(tx store.Tx, nodeID string) error {
	state, err := Read(tx)
	if err != nil {
		return err
	}
	for _, l := range state.Locations[h.Volume] {
		if l.NodeID == h.NodeID {
			h.MovedFrom = l.MovedFrom
		}
	}
	if h.MovedTo = nodeID; !h.moved() {
		return h.store(tx, []string{h.NodeID})
	}
	earlier := slices.DeleteFunc(slices.Clone(h.MovedFrom), func(id string) bool { return id == h.NodeID || id == nodeID })
	h.MovedFrom = append(earlier, h.NodeID)
	return h.store(tx, []string{h.NodeID, nodeID})
}

// ReleaseHolds ends the holds of an earlier leader, which nothing else would end.
func ReleaseHolds(s *store.MemoryStore) error {
	return s.Update(func(tx store.Tx) error {
		holds, err := readHolds(tx)
		for _, h := range holds {
			if !h.decided() {
				err = errors.Join(err, h.end(tx, h.NodeID))
			}
		}
		return err
	})
}
