// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"slices"
	"testing"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/executor"
	"satld/network"
)

func TestNetworkInUseOnAnotherNode(t *testing.T) {
	f, other := newNetworkFixture(t), newFixture(t)
	made := into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"used"}`))
	other.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{Name: "runner", Networks: []network.Attachment{{NetworkID: made.ID}}}}
	}
	f.addNode(t, "n2", "second", api.NodeStatus_READY, other.server)
	f.addNode(t, "n3", "silent", api.NodeStatus_READY, nil)
	for _, id := range []string{"n2", "n3"} {
		f.cluster.update(t, func(tx store.Tx) error {
			n := store.GetNode(tx, id)
			n.Role = api.NodeRoleManager
			return store.UpdateNode(tx, n)
		})
	}
	f.refused(t, 403, "has active endpoints (runner on node second)", "DELETE", "/networks/used", "")

	f.must(t, 201, "POST", "/networks/create", `{"Name":"unused"}`)
	f.must(t, 204, "DELETE", "/networks/unused", "")
	f.must(t, 201, "POST", "/networks/create", `{"Name":"unused"}`)
	pruned := into[dockernet.PruneReport](t, f.must(t, 200, "POST", "/networks/prune", ""))
	if !slices.Equal(pruned.NetworksDeleted, []string{"unused"}) {
		t.Errorf("pruned %q", pruned.NetworksDeleted)
	}
}
