// SPDX-License-Identifier: BSD-2-Clause

package senders

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
)

func addr(last byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, last}) }

// start runs a list until stop is called.
func start(t *testing.T, file string, inUse bool) (l *List, stop func()) {
	l = Open(file, inUse, func() {}, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(t.Context())
	done := loop.Go(func() { _ = l.Run(ctx) })
	return l, func() { cancel(); <-done }
}

// expect compares the last bytes of the addresses, or "open" if they are not known.
func expect(t *testing.T, l *List, when, want string) {
	t.Helper()
	got := "open"
	if addrs, known := l.Addrs(); known {
		var last []byte
		for _, a := range addrs {
			last = append(last, a.As4()[3])
		}
		got = fmt.Sprint(last)
	}
	if got != want {
		t.Errorf("%s: got %s, want %s", when, got, want)
	}
}

func TestNodesComeMoveAndGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "senders.json")
		l, stop := start(t, file, false)
		expect(t, l, "before the cluster has spoken", "open")
		l.SetNodes(nil)
		expect(t, l, "alone", "[]")
		l.SetNodes(map[string]Listed{"a": {Host: addr(1)}, "b": {Host: addr(2), Seen: addr(20)}})
		expect(t, l, "joined", "[1 2 20]")

		l.CalledFrom("a", addr(10))
		l.CalledFrom("a", addr(11))
		l.IntroducedFrom("b", addr(21))
		l.CalledFrom("removed", addr(99))
		l.IntroducedFrom("removed", addr(99))
		expect(t, l, "behind NAT", "[1 2 10 20 21]")
		time.Sleep(callerHold)
		l.CalledFrom("a", addr(11))
		expect(t, l, "the NAT has another address", "[1 2 11 20 21]")

		stop()
		l, stop = start(t, file, true)
		defer stop()
		expect(t, l, "in the next daemon", "[1 2 11 20 21]")
		l.SetNodes(map[string]Listed{"a": {Host: addr(1)}, "b": {Host: addr(3)}})
		expect(t, l, "moved", "[1 3 11]")
		l.SetNodes(map[string]Listed{"b": {Host: addr(3)}})
		expect(t, l, "left", "[3]")
	})
}

// Tunnels that were open so far stay open until the nodes behind NAT have had time to call.
func TestTunnelsWithoutAList(t *testing.T) {
	for _, content := range []string{"", `{"a":{"Host":"192.0.2.7"},"b":`} {
		synctest.Test(t, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "senders.json")
			if content != "" {
				if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			l, stop := start(t, file, true)
			defer stop()
			l.SetNodes(map[string]Listed{"a": {Host: addr(1)}})
			l.CalledFrom("a", addr(10))
			expect(t, l, "at first", "open")
			time.Sleep(learningTime)
			synctest.Wait()
			expect(t, l, "later", "[1 10]")
		})
	}
}
