// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"time"

	"satld/traffic/redirect"
)

// udpPorts returns the pools of consecutive ports that lead to one container.
func udpPorts(first, n int, container string) (out []redirect.Pool) {
	for i := range n {
		out = append(out, redirect.Pool{
			Port:      redirect.Port{Proto: "udp", HostIP: loopback, Published: uint16(first + i)},
			Endpoints: []netip.AddrPort{netip.MustParseAddrPort(container)},
		})
	}
	return out
}

// attempted counts the ports that a Forwarder has bound, or found in use by other programs.
func attempted(f *Forwarder) int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.sockets) + len(f.failures)
}

func TestApplyBindsOneBatchForEachContainer(t *testing.T) {
	f := New(Config{Logger: slog.New(slog.DiscardHandler)})
	ended, end := context.WithCancel(t.Context())
	end()
	defer func() { must(t, f.Run(ended)) }()
	expect := func(when string, want int) {
		t.Helper()
		if got := attempted(f); got != want {
			t.Fatalf("%s: %d ports, want %d", when, got, want)
		}
	}
	many, neighbour := udpPorts(7000, 3*bindBatch, "127.0.0.2:9"), udpPorts(7900, 2, "127.0.0.3:9")
	must(t, f.Apply(t.Context(), pools(many...)))
	expect("at the daemon's start", len(many))
	must(t, f.Apply(t.Context(), pools()))
	must(t, f.Apply(t.Context(), pools(append(many, neighbour...)...)))
	expect("with a neighbour", bindBatch+len(neighbour))
	f.bindPostponed()
	expect("after a batch", 2*bindBatch+len(neighbour))

	successor := udpPorts(7000, len(many), "127.0.0.4:9")
	must(t, f.Apply(t.Context(), pools(successor...)))
	expect("after an update", 2*bindBatch)
	for at, s := range f.sockets {
		if s.pool.Endpoints[0] != successor[0].Endpoints[0] {
			t.Fatalf("%s still leads to %s", at, s.pool.Endpoints)
		}
	}
	must(t, f.Apply(t.Context(), pools()))
	f.bindPostponed()
	expect("after the removal", 0)
}

func TestRunBindsAllPostponedPorts(t *testing.T) {
	f, many := start(t), udpPorts(7000, 3*bindBatch, "127.0.0.2:9")
	must(t, f.Apply(t.Context(), pools()))
	must(t, f.Apply(t.Context(), pools(many...)))
	for begun := time.Now(); attempted(f) < len(many); time.Sleep(10 * time.Millisecond) {
		if time.Since(begun) > patience {
			t.Fatalf("%d of %d ports are bound", attempted(f), len(many))
		}
	}
}
