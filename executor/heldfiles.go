// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"satld/internal/host/zfs"
)

// ZFS has no event for the release of a hold, which can last for seconds or for days.
const (
	holdPollMin = time.Second
	holdPollMax = time.Minute
)

// heldFiles has the removed containers whose datasets a backup tool holds.
type heldFiles struct {
	mu   sync.Mutex
	byID map[string]*zfs.HeldError
}

// set records what holds a container's files, or nil. It reports whether nothing did before.
func (h *heldFiles) set(id string, held *zfs.HeldError) (first bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	first = h.byID[id] == nil
	switch {
	case held == nil:
		delete(h.byID, id)
	case h.byID == nil:
		h.byID = map[string]*zfs.HeldError{id: held}
	default:
		h.byID[id] = held
	}
	return first
}

// describe returns the value of volumeapi.HeldLabel, or "".
func (h *heldFiles) describe() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	ids := slices.Sorted(maps.Keys(h.byID))
	switch len(ids) {
	case 0:
		return ""
	case 1:
		return h.byID[ids[0]].Error()
	}
	return fmt.Sprintf("%v (and %d more)", h.byID[ids[0]], len(ids)-1)
}
