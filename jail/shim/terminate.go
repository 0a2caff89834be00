// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"time"

	"satld/internal/util/loop"
)

const (
	// terminationLimit is longer than init waits between SIGTERM and SIGKILL. After it, the signal was no shutdown.
	terminationLimit = 2 * time.Minute
	// lastOutputLimit is how long the last output may take to reach syslog, which ends too.
	lastOutputLimit = 2 * time.Second
	terminationPoll = 50 * time.Millisecond
)

// terminate handles SIGTERM. At a shutdown without a daemon, the containers get that signal too, and nothing
// deletes them. So the shim ends when it has recorded their exits, or init would wait for it.
func (s *server) terminate() {
	if s.quit() {
		close(s.done)
		return
	}
	slog.Warn("cannot end: there are containers; waiting for their end", "limit", terminationLimit)
	for begun := time.Now(); !s.quitIfEnded(); time.Sleep(terminationPoll) {
		if time.Since(begun) > terminationLimit {
			return
		}
	}
	for begun := time.Now(); s.forwarders.Load() > 0 && time.Since(begun) < lastOutputLimit; {
		time.Sleep(terminationPoll)
	}
	close(s.done)
}

// quitIfEnded is quit for a shim that may hold containers whose exits are published.
func (s *server) quitIfEnded() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.containers {
		if !loop.Closed(c.drained) {
			return false
		}
	}
	if s.quitting || len(s.creating) > 0 {
		return false
	}
	s.quitting = true
	return true
}
