// SPDX-License-Identifier: BSD-2-Clause

package loop

import "sync"

// Signal wakes any number of goroutines at a change. The zero value is ready.
type Signal struct {
	mu sync.Mutex
	ch chan struct{} // nil without waiters
}

// Next returns a channel that is closed at the next change.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	return s.ch
}

// Notify wakes all waiters.
func (s *Signal) Notify() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}
