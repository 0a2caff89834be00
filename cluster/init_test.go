// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/swarmspec"
)

// clusterOf returns the cluster object in a node's store.
func createdCluster(t *testing.T, n *running) (c *api.Cluster) {
	t.Helper()
	eventually(t, 10*time.Second, "the cluster exists", func() string {
		n.Store().View(func(tx store.ReadTx) { c = store.GetCluster(tx, n.ClusterID()) })
		if c == nil || !n.Leader() {
			return "not yet"
		}
		return ""
	})
	return c
}

// The options of an init take effect in a new cluster, which the node keeps after a restart. It can
// be initialized once, until it leaves. Its own networks stay.
func TestInit(t *testing.T) {
	t.Parallel()
	dir := stateDir(t)
	a := startNode(t, dir, newFake(), nil)
	own := newNetwork("near", "bridge")
	own.Spec.IPAM = &api.IPAMOptions{Configs: []*api.IPAMConfig{{Subnet: "192.168.3.0/24"}}}
	if err := a.CreateNetwork(t.Context(), own); err != nil {
		t.Fatal(err)
	}
	listen := awaitClosed(t, freeAddr(t))
	options := InitOptions{
		Addresses: Addresses{ListenAddr: listen, DataPathAddr: "127.0.0.9"},
		Pools:     []netip.Prefix{netip.MustParsePrefix("2.0.0.0/16"), netip.MustParsePrefix("3.0.0.0/16")}, SubnetSize: 28, VXLANPort: 4242,
	}
	if err := a.Init(t.Context(), options); err != nil {
		t.Fatal(err)
	}
	check := func(n *running) {
		t.Helper()
		c := createdCluster(t, n)
		if !reflect.DeepEqual(c.DefaultAddressPool, []string{"2.0.0.0/16", "3.0.0.0/16"}) || c.SubnetSize != 28 || c.VXLANUDPPort != 4242 {
			t.Errorf("cluster has pools %v, subnet size %d, port %d", c.DefaultAddressPool, c.SubnetSize, c.VXLANUDPPort)
		}
		if node := nodeOf(n, n.NodeID()); node.VXLANUDPPort != 4242 {
			t.Errorf("the node uses port %d, want 4242", node.VXLANUDPPort)
		}
		if n.AdvertiseAddr() != listen {
			t.Errorf("advertised is %s, want %s", n.AdvertiseAddr(), listen)
		}
		eventually(t, 10*time.Second, "the node describes its data path", func() string {
			if host, _ := swarmspec.DataPathOf(nodeOf(n, n.NodeID())); host != "127.0.0.9" {
				return "not yet"
			}
			return ""
		})
		var kept *api.Network
		n.Store().View(func(tx store.ReadTx) { kept = store.GetNetwork(tx, own.ID) })
		if kept == nil {
			t.Error("the node's own network is gone")
		}
	}
	check(a)
	if err := a.Init(t.Context(), InitOptions{}); !errors.Is(err, ErrMember) {
		t.Errorf("initialized twice: %v", err)
	}
	if err := a.stop(); err != nil {
		t.Fatal(err)
	}
	a = startNode(t, dir, newFake(), nil)
	check(a)

	if err := a.Leave(t.Context(), true); err != nil {
		t.Fatal(err)
	}
	if a.AdvertiseAddr() == listen {
		t.Errorf("the node still listens on %s after it has left", listen)
	}
	if err := a.stop(); err != nil {
		t.Fatal(err)
	}
	a = startNode(t, dir, newFake(), nil)
	if a.Active() {
		t.Error("the node is active after a restart")
	}
	// An implicit init can be repeated, and does not prevent an explicit one.
	for _, o := range []InitOptions{{Implicit: true}, {Implicit: true}, {}, {Implicit: true}} {
		if err := a.Init(t.Context(), o); err != nil || !a.Active() {
			t.Errorf("init with %+v after leaving: %v, active: %t", o, err, a.Active())
		}
	}
	if c := createdCluster(t, a); c.SubnetSize != allocator.OverlayBits || c.VXLANUDPPort != defaultVXLANPort {
		t.Errorf("the next cluster has subnet size %d, port %d", c.SubnetSize, c.VXLANUDPPort)
	}
}

// An init that needs other subnets is refused while there are overlay networks, and one with an
// address in use changes nothing.
func TestInitRefused(t *testing.T) {
	t.Parallel()
	a := startNode(t, stateDir(t), newFake(), nil)
	id := a.NodeID()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	err = a.Init(t.Context(), InitOptions{Addresses: Addresses{ListenAddr: taken.Addr().String()}})
	if err == nil || !strings.Contains(err.Error(), "cannot listen") {
		t.Errorf("with an address in use: %v", err)
	}
	if err := a.CreateNetwork(t.Context(), newNetwork("wide", "overlay")); err != nil {
		t.Fatal(err)
	}
	if err := a.Init(t.Context(), InitOptions{SubnetSize: 28}); !errors.Is(err, ErrMember) || !strings.Contains(err.Error(), "1 overlay network") {
		t.Errorf("with an overlay network: %v", err)
	}
	if err := a.Init(t.Context(), InitOptions{}); err != nil || a.NodeID() != id {
		t.Errorf("init without options: %v; the node was %s and is %s", err, id, a.NodeID())
	}
}

// Raft settings of the cluster's spec take effect on its managers.
func TestRaftSettings(t *testing.T) {
	t.Parallel()
	a := startNode(t, stateDir(t), newFake(), nil)
	c := createdCluster(t, a).Copy()
	c.Spec.Raft.SnapshotInterval, c.Spec.Raft.LogEntriesForSlowFollowers = 5000, 1200
	if _, err := a.Control().UpdateCluster(t.Context(), &api.UpdateClusterRequest{ClusterID: c.ID, ClusterVersion: &c.Meta.Version, Spec: &c.Spec}); err != nil {
		t.Fatal(err)
	}
	eventually(t, 10*time.Second, "the settings are in effect", func() string {
		if threshold, trailing := a.m().raft.Tuned(); threshold != 5000 || trailing != 1200 {
			return "not yet"
		}
		return ""
	})
}

func newNetwork(id, driver string) *api.Network {
	return &api.Network{ID: id, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: id}, DriverConfig: &api.Driver{Name: driver}}}
}
