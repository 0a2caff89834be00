// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	dockernet "github.com/docker/docker/api/types/network"

	"satld/executor"
	"satld/network"
)

// An agent such as Portainer's inspects the networks of its own task, to find the overlay network that is not the ingress.
func TestWorkerShowsItsNetworks(t *testing.T) {
	f := newFixture(t)
	f.cluster.worker = true
	f.containers.list = func() []executor.Snapshot { return nil }
	f.networks.networks = []network.Network{
		{ID: network.DefaultID, Name: "satl0"},
		{ID: "id-agents", Name: "agents", VNI: 4097, Subnet: netip.MustParsePrefix("10.0.1.0/24"), Gateway: netip.MustParseAddr("10.0.1.2")},
		{ID: "id-ingress", Name: "ingress", VNI: 4096, Isolated: true},
		{ID: "id-own", Name: "own", Isolated: true},
	}
	type shown struct {
		name, driver, scope string
		ingress             bool
	}
	for term, want := range map[string]shown{
		"id-agents":                       {"agents", "overlay", "swarm", false},
		"id-a":                            {"agents", "overlay", "swarm", false},
		"agents?scope=swarm&verbose=true": {"agents", "overlay", "swarm", false},
		"ingress":                         {"ingress", "overlay", "swarm", true},
		"own":                             {"own", "bridge", "local", false},
	} {
		var n dockernet.Inspect
		if err := json.Unmarshal([]byte(f.must(t, 200, "GET", "/networks/"+term, "")), &n); err != nil {
			t.Fatal(err)
		}
		if got := (shown{n.Name, n.Driver, n.Scope, n.Ingress}); got != want {
			t.Errorf("%s: %+v, want %+v", term, got, want)
		}
	}
	if list := f.must(t, 200, "GET", "/networks", ""); strings.Count(list, `"Id"`) != 6 || !strings.Contains(list, "10.0.1.0/24") {
		t.Errorf("want the three predefined networks and three more, with their subnets: %s", list)
	}
	f.refused(t, 404, "network other not found", "GET", "/networks/other", "")
}
