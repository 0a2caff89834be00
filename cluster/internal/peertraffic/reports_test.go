// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"testing"

	"satld/cluster/peers"
)

func TestOnlyPresentManagersHaveFollowers(t *testing.T) {
	var exchange Exchange
	exchange.Applied.Set(peers.Page{Nodes: []peers.Peer{{ID: "a", Addr: "ready:1"}, {ID: "b", Addr: "down:1", Down: true}}})
	for addr, want := range map[string]bool{"ready:1": true, "down:1": false, "removed:1": false} {
		if got := exchange.mayHaveFollowers([]string{addr}); got != want {
			t.Errorf("%s: %t, want %t", addr, got, want)
		}
	}
}
