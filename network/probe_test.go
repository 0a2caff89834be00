// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"satld/internal/model/datapath"
)

// awaitAnswers probes an address until exactly some forms are answered.
func awaitAnswers(t *testing.T, m *Manager, networkID, addr, when string, want ...datapath.Form) {
	t.Helper()
	var probes []datapath.Probe
	for _, form := range []datapath.Form{datapath.LargeEcho, datapath.SmallEcho, datapath.SYN} {
		probes = append(probes, datapath.Probe{Target: datapath.Target{NetworkID: networkID, Addr: netip.MustParseAddr(addr)}, Form: form})
	}
	var got []datapath.Form
	for range 20 {
		ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
		answered, err := m.Probe(ctx, networkID, probes)
		if cancel(); err != nil {
			t.Fatalf("%s: %v", when, err)
		}
		got = nil
		for _, p := range answered {
			got = append(got, p.Form)
		}
		if slices.Sort(got); slices.Equal(got, want) {
			return
		}
	}
	t.Errorf("%s: answers to the forms %v, want %v", when, got, want)
}
