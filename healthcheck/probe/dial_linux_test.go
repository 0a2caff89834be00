// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestSlowHandshake checks the end of a wait for a listener whose queue is full.
func TestSlowHandshake(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	family, anyPort := sockaddr(netip.AddrPortFrom(own, 0))
	fd, err := syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(err)
	defer syscall.Close(fd)
	must(syscall.Bind(fd, anyPort))
	must(syscall.Listen(fd, 0))
	peer, err := localAddr(fd)
	must(err)
	queued, err := dial(t.Context(), peer, time.Now().Add(patience), false)
	must(err)
	defer queued.Close()

	p := &TCP{Target: Target{Addr: own}, Port: peer.Port()}
	if r := p.Attempt(t.Context(), 20*time.Millisecond); r.Outcome != "timed_out" {
		t.Errorf("with a full queue: %+v", r)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if _, err := dial(ctx, peer, time.Now().Add(time.Hour), false); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("abandoned: %v", err)
	}

	// The kernel repeats the SYN after a second.
	room := time.AfterFunc(20*time.Millisecond, func() {
		if c, _, err := syscall.Accept(fd); err == nil {
			syscall.Close(c)
		}
	})
	defer room.Stop()
	if r := p.Attempt(t.Context(), patience); !r.Passed() {
		t.Errorf("when there is room again: %+v", r)
	}
}
