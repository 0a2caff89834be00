// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/network"
	"satld/swarmspec"
)

func overlayNetwork(id string) *api.Network {
	return &api.Network{
		ID: id, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: id}, DriverConfig: &api.Driver{Name: "overlay"}},
		IPAM:        &api.IPAMOptions{Configs: []*api.IPAMConfig{{Subnet: "10.89.16.0/24"}}},
		DriverState: &api.Driver{Name: "overlay", Options: map[string]string{swarmspec.VNIOption: "4098"}},
	}
}

// Every node applies the MTU and the other options that a network was created with.
func TestMTUOption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		n := overlayNetwork("overlay1")
		n.Spec.DriverConfig.Options = map[string]string{swarmspec.MTUOption: "1400"}
		err := b.node.Configure(t.Context(), &api.Node{ID: "here", Attachments: []*api.NetworkAttachment{{Network: n, Addresses: []string{"10.89.16.2/24"}}}})
		if got := b.nets.List(); err != nil || len(got) != 1 || got[0].CarrierMTU != 1400 {
			t.Errorf("overlay networks: %+v, %v", got, err)
		}
		n.Spec.DriverConfig.Name = "bridge"
		n.Spec.DriverConfig.Options["com.docker.network.bridge.enable_icc"], n.Spec.Ipv6Enabled = "false", true
		if got, err := networkOf(n); err != nil || got.MTU != 1400 || !got.Isolated || !got.Subnet6.IsValid() || got.Subnet.String() != n.IPAM.Configs[0].Subnet {
			t.Errorf("bridge network: %+v, %v", got, err)
		}
	})
}

// A network can have the subnet of one that was just removed. The first container in it waits until those of
// the old network have ended.
func TestSubnetOfRemovedNetwork(t *testing.T) {
	for _, ends := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t, withLeader)
			defer b.close()
			in := func(id string) *api.Node {
				return &api.Node{ID: "here", Attachments: []*api.NetworkAttachment{{Network: overlayNetwork(id), Addresses: []string{"10.89.16.2/24"}}}}
			}
			b.nets.used = "overlay1"
			for _, id := range []string{"overlay1", "overlay2"} {
				if err := b.node.Configure(t.Context(), in(id)); err != nil {
					t.Fatal(err)
				}
			}
			if ends {
				time.AfterFunc(3*time.Second, func() {
					b.nets.mu.Lock()
					defer b.nets.mu.Unlock()
					b.nets.used = ""
				})
			}
			id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}, Endpoints: []Endpoint{{NetworkID: "overlay2"}}})
			if err != nil {
				t.Fatal(err)
			}
			if err := b.node.Start(t.Context(), id); (err == nil) != ends || err != nil && !strings.Contains(err.Error(), "overlaps that of overlay1") {
				t.Errorf("old containers end: %v, start: %v", ends, err)
			}
		})
	}
}

// The old network can be removed in the background just after it has kept the new one out.
func TestSubnetFreedDuringTheJoin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		defer b.close()
		b.nets.used = "overlay1"
		for _, id := range []string{"overlay1", "overlay2"} {
			node := &api.Node{ID: "here", Attachments: []*api.NetworkAttachment{{Network: overlayNetwork(id), Addresses: []string{"10.89.16.2/24"}}}}
			if err := b.node.Configure(t.Context(), node); err != nil {
				t.Fatal(err)
			}
		}
		synctest.Wait()
		b.nets.removedAtConflict = true
		id, _, err := b.node.Create(t.Context(), CreateRequest{Name: "one", Config: &container.Config{Image: "app:1"}, Endpoints: []Endpoint{{NetworkID: "overlay2"}}})
		if err != nil {
			t.Fatal(err)
		}
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Error(err)
		}
	})
}

// A container of `run` gets its address in an overlay network from the cluster once, keeps it over
// restarts without asking again, and gives it back when it is removed.
func TestContainerInAnOverlay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t, withLeader)
		node := &api.Node{ID: "here", Attachments: []*api.NetworkAttachment{{Network: overlayNetwork("overlay1"), Addresses: []string{"10.89.16.2/24"}}}}
		id, _, err := b.node.Create(t.Context(), CreateRequest{
			Name: "one", Config: &container.Config{Image: "app:1"}, Endpoints: []Endpoint{{NetworkID: network.DefaultID}, {NetworkID: "overlay1"}},
		})
		if err != nil {
			t.Fatal(err)
		}
		b.leader.set(false, errors.New("no leader"))
		if err := b.node.Start(t.Context(), id); err == nil || !strings.Contains(err.Error(), "no leader") {
			t.Fatalf("start without a leader: %v", err)
		}
		b.leader.set(false, nil)
		go func() { // the network arrives while the container starts
			time.Sleep(3 * time.Second)
			_ = b.node.Configure(t.Context(), node)
		}()
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		o := network.Owner{ContainerID: id, Container: "one"}
		want := []network.Place{{NetworkID: network.DefaultID, Owner: o}, {NetworkID: "overlay1", Addr: netip.MustParseAddr("10.89.16.10"), Owner: o}}
		if got := b.nets.places[b.record(id).RuntimeID()]; !slices.Equal(got, want) {
			t.Errorf("attached with %v, want %v", got, want)
		}
		if n := b.nets.overlays["overlay1"]; n.Gateway != netip.MustParseAddr("10.89.16.2") || n.VNI != 4098 {
			t.Errorf("joined network %+v", n)
		}
		b.rt.end(id, 0)
		synctest.Wait()
		b.close()
		b.leader.set(false, errors.New("no leader"))
		b.open()
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatalf("a second start: %v", err)
		}
		if got := b.nets.places[b.record(id).RuntimeID()]; !slices.Equal(got, want) {
			t.Errorf("attached with %v, want %v", got, want)
		}
		// The cluster is unreachable; later it reports that the address is still taken.
		if err := b.node.Remove(t.Context(), id, true, false); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		b.leader.set(false, nil)
		if len(b.leader.addrs) != 1 {
			t.Fatalf("addresses %v, want one", b.leader.addrs)
		}
		attached := node.Copy()
		attached.Attachments = append(attached.Attachments, &api.NetworkAttachment{
			Network: overlayNetwork("overlay1"), Addresses: []string{"10.89.16.10/24"}, Aliases: []string{id},
		})
		if err := b.node.Configure(t.Context(), attached); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		if len(b.leader.addrs) != 0 {
			t.Errorf("addresses were not released: %v", b.leader.addrs)
		}
		b.close()
	})
}

func TestStartRestoresNetwork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, task, n := newBench(t), webTask(nil), overlayNetwork("overlay1")
		defer b.close()
		node := &api.Node{Attachments: []*api.NetworkAttachment{{Network: n, Addresses: []string{"10.89.16.2/24"}}}}
		if err := b.node.Configure(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		task.Networks = []*api.NetworkAttachment{{Network: n, Addresses: []string{"10.89.16.3/24"}}}
		c := prepared(t, b, task)
		if err := b.nets.Remove(t.Context(), n.ID); err != nil {
			t.Fatal(err)
		}
		err := c.Start(t.Context())
		if _, exists := b.nets.Get(n.ID); err != nil || !exists {
			t.Errorf("the start returns %v, and the network exists: %t", err, exists)
		}
	})
}
