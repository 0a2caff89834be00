// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"errors"
	"reflect"
	"testing"

	"github.com/docker/docker/api/types/container"
	dockernet "github.com/docker/docker/api/types/network"

	"satld/executor"
	"satld/network"
)

// TestNetworkConnect compares with the answers of dockerd 20.10.
func TestNetworkConnect(t *testing.T) {
	f := newNetworkFixture(t)
	f.containers.list = func() []executor.Snapshot { return []executor.Snapshot{{ID: "c1", Name: "web"}} }
	var joined executor.Endpoint
	f.containers.connect = func(id string, e executor.Endpoint) error {
		joined = e
		return nil
	}
	f.containers.disconnect = func(id, networkID string) error {
		if id != "c1" || networkID != joined.NetworkID {
			return errors.New("not connected")
		}
		return nil
	}
	made := into[dockernet.CreateResponse](t, f.must(t, 201, "POST", "/networks/create", `{"Name":"back"}`))
	f.must(t, 200, "POST", "/networks/back/connect", `{"Container":"web","EndpointConfig":{"Aliases":["db"],"Links":["a:b"]}}`)
	if want := (executor.Endpoint{NetworkID: made.ID, Aliases: []string{"db"}, Links: []string{"a:b"}}); !reflect.DeepEqual(joined, want) {
		t.Errorf("connected with %+v, want %+v", joined, want)
	}
	f.must(t, 200, "POST", "/networks/back/disconnect", `{"Container":"web","Force":true}`)
	f.refused(t, 500, "not connected", "POST", "/networks/bridge/disconnect", `{"Container":"web"}`)
	for _, do := range []string{"connect", "disconnect"} {
		f.refused(t, 404, "network nope not found", "POST", "/networks/nope/"+do, `{"Container":"web"}`)
		f.refused(t, 404, "No such container: nope", "POST", "/networks/back/"+do, `{"Container":"nope"}`)
		f.refused(t, 400, `invalid name or ID supplied: ""`, "POST", "/networks/back/"+do, `{}`)
		f.refused(t, 400, "container cannot be disconnected from host network or connected to host network", "POST", "/networks/host/"+do, `{"Container":"web"}`)
	}
}

// The networks of a container that does not run are shown (case clients-12).
func TestInspectNetworksOfStopped(t *testing.T) {
	f := newNetworkFixture(t)
	c := executor.Snapshot{
		ID: "0123456789abcdef", Name: "ex", State: executor.Created, Config: &container.Config{}, HostConfig: &container.HostConfig{Links: []string{"lt:db"}},
		Endpoints: []executor.Endpoint{{NetworkID: network.DefaultID}, {NetworkID: "nn", Aliases: []string{"foo"}, MAC: "02:00:00:00:00:01"}},
	}
	f.containers.list = func() []executor.Snapshot { return []executor.Snapshot{c} }
	for _, state := range []struct {
		executor.State
		aliases []string // in old versions of the API
	}{{executor.Created, []string{"foo"}}, {executor.Exited, []string{"foo", "0123456789ab"}}} {
		c.State = state.State
		out := into[container.InspectResponse](t, f.must(t, 200, "GET", "/v1.41/containers/ex/json", ""))
		nn := out.NetworkSettings.Networks["nn"]
		if len(out.NetworkSettings.Networks) != 2 || nn == nil || nn.NetworkID != "nn" || nn.MacAddress != "02:00:00:00:00:01" || nn.EndpointID != "" || !reflect.DeepEqual(nn.Aliases, state.aliases) {
			t.Errorf("%s: %+v", state.State, nn)
		}
		if links := out.HostConfig.Links; len(links) != 1 || links[0] != "/lt:/ex/db" {
			t.Errorf("links %v", links)
		}
	}
}
