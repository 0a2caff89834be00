// SPDX-License-Identifier: BSD-2-Clause

package fault

import (
	"sync"
	"time"
)

// lasting is how long retries must fail before that is worth a report.
const lasting = 30 * time.Second

// Streak follows an operation that is retried, and tells a lasting failure from a brief one. The zero value
// has not failed. It is safe for concurrent use.
type Streak struct {
	mu    sync.Mutex
	since time.Time
	last  error
}

// Note records the result of an attempt.
func (s *Streak) Note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil {
		s.since = time.Now()
	}
	s.last = err
}

// Lasting returns the last error if no attempt has succeeded for 30 seconds, or else nil.
func (s *Streak) Lasting() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.since) < lasting {
		return nil
	}
	return s.last
}
