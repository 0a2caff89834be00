// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestWithoutUnnamedDuplicates(t *testing.T) {
	a, b := api.Peer{NodeID: "a", Addr: "192.0.2.1:2377"}, api.Peer{NodeID: "b", Addr: "192.0.2.2:2377"}
	joined := api.Peer{Addr: a.Addr}
	for _, c := range []struct{ in, want []api.Peer }{
		{[]api.Peer{joined}, []api.Peer{joined}},
		{[]api.Peer{joined, b}, []api.Peer{joined, b}},
		{[]api.Peer{joined, a, b}, []api.Peer{a, b}},
		{[]api.Peer{a, joined}, []api.Peer{a}},
		{nil, nil},
	} {
		if got := withoutUnnamedDuplicates(c.in); !slices.Equal(got, c.want) {
			t.Errorf("%v: %v, want %v", c.in, got, c.want)
		}
	}
}

func TestWithKnownAddrs(t *testing.T) {
	a, b := api.Peer{NodeID: "a", Addr: "192.0.2.1:2377"}, api.Peer{NodeID: "b", Addr: "192.0.2.2:2377"}
	moved, joined := api.Peer{NodeID: "a", Addr: "10.88.0.1:2377"}, api.Peer{Addr: a.Addr}
	for name, c := range map[string]struct{ told, known, want []api.Peer }{
		"a new address":         {[]api.Peer{moved}, []api.Peer{a}, []api.Peer{a}},
		"another manager":       {[]api.Peer{b}, []api.Peer{a}, []api.Peer{b}},
		"joined at its address": {[]api.Peer{a}, []api.Peer{joined}, []api.Peer{a}},
		"joined at another one": {[]api.Peer{moved}, []api.Peer{joined}, []api.Peer{moved, joined}},
	} {
		if got := withKnownAddrs(c.told, c.known); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
