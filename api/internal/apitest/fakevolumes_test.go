// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	engine "satld/api"
	"satld/cluster"
)

// volumeNodes are the other nodes of a fakeCluster, with their volumes.
type volumeNodes struct {
	nodes     map[string]net.Addr // of their APIs, by node ID
	locations []cluster.VolumeLocation
	needed    map[string]string
	follows   string // the ID of the leader; "" is this node
}

// addNode adds a node to the cluster of f. Without a server, it does not answer.
func (f *fixture) addNode(t testing.TB, id, host string, state api.NodeStatus_State, server *engine.Server) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateNode(tx, &api.Node{
			ID: id, Description: &api.NodeDescription{Hostname: host}, Status: api.NodeStatus{State: state},
			Spec: api.NodeSpec{Membership: api.NodeMembershipAccepted},
		})
	})
	if server != nil {
		f.serveNode(t, id, server)
	}
}

// addSelf makes this node's volumes available to its own cluster.
func (f *fixture) addSelf(t testing.TB) { f.serveNode(t, fakeNodeID, f.server) }

func (f *fixture) serveNode(t testing.TB, id string, server *engine.Server) {
	s := httptest.NewServer(server.NodeAPI())
	t.Cleanup(s.Close)
	if f.cluster.nodes == nil {
		f.cluster.nodes = make(map[string]net.Addr)
	}
	f.cluster.nodes[id] = s.Listener.Addr()
}

func (v *volumeNodes) NodeClient(id string) (*http.Client, error) {
	return &http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(context.Context, string, string) (net.Conn, error) {
		addr := v.nodes[id]
		if addr == nil {
			return nil, errors.New("connection refused")
		}
		return net.Dial(addr.Network(), addr.String())
	}}}, nil
}

func (v *volumeNodes) VolumeLocations() []cluster.VolumeLocation { return v.locations }

func (v *volumeNodes) NeededVolumes(context.Context) (map[string]string, error) { return v.needed, nil }

func (v *volumeNodes) VolumesOf(*api.Task) []string { return nil }

func (v *volumeNodes) Leader() bool { return v.follows == "" }

func (v *volumeNodes) LeaderID() string { return v.follows }

func (v *volumeNodes) BeginMove(string) (func(), error) { return func() {}, nil }

func (v *volumeNodes) HoldVolume(context.Context, cluster.VolumeHold) error { return nil }

func (v *volumeNodes) ReleaseVolume(context.Context, string, ...string) error { return nil }
