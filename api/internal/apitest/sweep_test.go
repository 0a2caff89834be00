// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"testing"

	"satld/executor"
	"satld/network"
)

// A manager that has just returned gets tasks and networks from the leader before its own store has them.
func TestSweepWithStaleStore(t *testing.T) {
	f := newNetworkFixture(t)
	for _, n := range []network.Network{{ID: "overlay", VNI: 4098}, {ID: "prepared"}, {ID: "unused"}} {
		if _, err := f.networks.Ensure(t.Context(), n); err != nil {
			t.Fatal(err)
		}
	}
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{TaskID: "task1", State: executor.Created, Endpoints: []executor.Endpoint{{NetworkID: "prepared"}}}}
	}
	for _, loading := range []error{context.DeadlineExceeded, nil} {
		f.cluster.loaded = func(context.Context) error { return loading }
		f.sweep(t)
		for id, want := range map[string]bool{"overlay": true, "prepared": true, "unused": loading != nil} {
			if _, exists := f.networks.Get(id); exists != want {
				t.Errorf("store loaded: %t; network %s exists: %t", loading == nil, id, exists)
			}
		}
	}
}
