// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"testing"

	"satld/internal/util/loop"
)

type busyGuest struct{ Guest }

func (busyGuest) Busy() bool { return true }

// Forwarded ports keep a shim from ending with its daemon, but not at the host's shutdown.
func TestPortsDoNotDelayShutdown(t *testing.T) {
	s := newServer(Dir(t.TempDir()), "")
	s.ports = busyGuest{}
	if resp, err := s.handle(request{Op: opQuit}); !resp.Busy || err != nil {
		t.Errorf("asked to quit: %+v, %v", resp, err)
	}
	if s.terminate(); !loop.Closed(s.done) {
		t.Error("SIGTERM does not end the shim")
	}
}
