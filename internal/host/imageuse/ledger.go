// SPDX-License-Identifier: BSD-2-Clause

package imageuse

import (
	"encoding/json"
	"errors"
	"log/slog"
	"maps"
	"os"
	"sync"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/util/keylock"
)

// Ledger has an Entry for each image, by ID. So a node knows what a rollback needs when it cannot ask. It is
// safe for concurrent use. The zero value keeps its entries in memory.
type Ledger struct {
	path     string
	deleting keylock.Locks

	mu       sync.Mutex
	entries  map[string]Entry
	reviewed time.Time // Asked of the latest review
}

// Open returns the ledger in a file. Without its entries, fewer images are deleted, so damage is only logged.
func Open(path string, log *slog.Logger) *Ledger {
	l := &Ledger{path: path}
	data, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(data, &l.entries)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		log.Warn("cannot read when images were used", "file", path, "err", err)
		l.entries = nil
	}
	return l
}

// Save writes the ledger to the file that it was opened from.
func (l *Ledger) Save() error {
	l.mu.Lock()
	data, err := json.Marshal(l.entries)
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return atomicfile.Write(l.path, data, 0o600)
}

// Get returns the entry of an image. That of an unknown one allows no deletion.
func (l *Ledger) Get(id string) Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.entries[id]
}

// Lock keeps an image from being claimed between the decision to delete it and its deletion.
func (l *Ledger) Lock(id string) (unlock func()) { return l.deleting.Lock(id) }

// Claim records that an image arrives, gets a tag, or is about to be deployed or built upon. It then counts as new.
func (l *Ledger) Claim(id string, now time.Time) {
	defer l.Lock(id)()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.set(id, Entry{Used: now, Claimed: now, Need: l.entries[id].Need})
}

// Use records that an image has a container.
func (l *Ledger) Use(id string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	e := l.entries[id]
	e.Used = now
	l.set(id, e)
}

// Record updates the entries, unless a later review has done so, and forgets the images that are gone.
func (l *Ledger) Record(r Review) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Asked.Before(l.reviewed) {
		return
	}
	l.reviewed = r.Asked
	for id, need := range r.Images {
		l.set(id, l.entries[id].after(r, need))
	}
	maps.DeleteFunc(l.entries, func(id string, e Entry) bool {
		_, exists := r.Images[id]
		arriving := r.Asked.Sub(e.Claimed) < Grace
		return !exists && !arriving
	})
}

func (l *Ledger) set(id string, e Entry) {
	if l.entries == nil {
		l.entries = map[string]Entry{}
	}
	l.entries[id] = e
}
