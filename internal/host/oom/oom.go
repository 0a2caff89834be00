// SPDX-License-Identifier: BSD-2-Clause

// Package oom makes the kernel kill tasks before satld when a node runs out of memory, and tracks such shortages.
package oom

import (
	"sync"
	"time"
)

// Label is the engine label in which a node reports since when it has been short of memory, in RFC 3339. It stays
// the same during a shortage, because each change is a write to the store.
const Label = "satl.memory.short"

// Quiet is the time without a kill after which a shortage is over.
const Quiet = 5 * time.Minute

// Shortage tracks the kills for lack of memory on a node. Its zero value has none.
type Shortage struct {
	mu          sync.Mutex
	first, last time.Time
}

// Record notes a kill.
func (s *Shortage) Record(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at.Sub(s.last) >= Quiet {
		s.first = at
	}
	if at.After(s.last) {
		s.last = at
	}
}

// Describe returns the value of Label, or "" if there is no shortage.
func (s *Shortage) Describe(now time.Time) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.last) >= Quiet {
		return ""
	}
	return s.first.UTC().Format(time.RFC3339)
}
