// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"net/netip"
	"slices"
	"testing"

	"satld/traffic"
)

// A FreeBSD node with clients of a stopping task must learn its ports at once.
func TestListenersReachOtherNodes(t *testing.T) {
	stopping, table, reports := task("a", "a", true), traffic.New(traffic.Config{}), NewReportSequence("boot")
	stopping.Backend.Serving = false
	if err := table.Put(t.Context(), stopping.Backend); err != nil {
		t.Fatal(err)
	}
	before, _ := reports.Current(table.LocalBackends)
	var listeners []netip.AddrPort
	for _, at := range []string{"0.0.0.0:80", "0.0.0.0:18080", "[::]:18080", "127.0.0.1:19000"} {
		listeners = append(listeners, netip.MustParseAddrPort(at))
	}
	table.SetListeners(stopping.Backend.ContainerID, listeners)
	after, _ := reports.Current(table.LocalBackends)
	b, _ := beside(t, DefaultSettings(), Peer{ID: "a"}, Observation{}.Receive(after), stopping)
	if !reports.urgent(after, before) || !slices.Equal(b.Listens, []uint16{18080}) {
		t.Errorf("the report %+v gives the ports %v", after, b.Listens)
	}
}
