// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"
)

// TestSocketJoinsThePoller checks the calls that cannot finish at once.
func TestSocketJoinsThePoller(t *testing.T) {
	const size = 16 << 20 // more than the buffers hold
	peer := netip.AddrPortFrom(own, raw(t, func(c net.Conn, in *bufio.Reader) {
		if _, err := io.CopyN(io.Discard, in, size); err == nil {
			io.WriteString(c, "x")
		}
	}))
	open := func(limit time.Duration) net.Conn {
		c, err := dial(t.Context(), peer, time.Now().Add(patience), false)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		if err := c.SetDeadline(time.Now().Add(limit)); err != nil {
			t.Fatal(err)
		}
		return c
	}
	c, b := open(patience), make([]byte, size)
	if n, err := c.Write(b); n != size || err != nil {
		t.Errorf("a large write: %d, %v", n, err)
	}
	if n, err := c.Read(b); string(b[:n]) != "x" {
		t.Errorf("its answer: %d bytes, %v", n, err)
	}
	if _, err := open(-time.Second).Write(b[:1]); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("a write after the deadline: %v", err)
	}
	c = open(patience)
	if closed, again := c.Close(), c.Close(); closed != nil || again == nil {
		t.Errorf("closing twice: %v, then %v", closed, again)
	}
	if _, err := c.Read(b); err == nil {
		t.Error("a closed socket was read")
	}
}

// TestSlowHandshake checks the end of a wait for a listener whose queue is full.
func TestSlowHandshake(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	must(err)
	defer syscall.Close(fd)
	must(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: own.As4()}))
	must(syscall.Listen(fd, 0))
	peer, err := localAddr(fd)
	must(err)
	queued, err := dial(t.Context(), peer, time.Now().Add(patience), false)
	must(err)
	defer queued.Close()

	p := &TCP{Target: Target{Addr: own}, Port: peer.Port()}
	if r := p.Attempt(t.Context(), within(20*time.Millisecond, Plain)); r.Outcome != "timed_out" {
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
	if r := p.Attempt(t.Context(), within(patience, Plain)); !r.Passed() {
		t.Errorf("when there is room again: %+v", r)
	}
}
