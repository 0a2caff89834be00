// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"testing"
)

func TestUnusedUDPPortsHaveNoBuffer(t *testing.T) {
	const ports = 100
	s := newServer(1, slog.Default(), func() {})
	at := place{"udp", netip.AddrPortFrom(loopback, 0)}
	fd, err := bind(at, net.ListenConfig{})
	if err != nil {
		t.Fatal(err)
	}
	bound := socket{fd: fd}
	defer bound.close()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range ports {
		if err := s.serve(at, bound); err != nil {
			t.Fatal(err)
		}
		s.clear() // waits for the relay
	}
	runtime.ReadMemStats(&after)
	if each := (after.TotalAlloc - before.TotalAlloc) / ports; each > maxDatagram/2 {
		t.Errorf("a port without datagrams allocates %d bytes", each)
	}
}
