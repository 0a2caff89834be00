// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"pgregory.net/rapid"

	"satld/network"
	"satld/swarmspec"
)

func overlay(id, subnet string) *api.Network {
	n := &api.Network{ID: id, Spec: api.NetworkSpec{Annotations: api.Annotations{Name: id}, DriverConfig: &api.Driver{Name: "overlay"}}}
	if subnet != "" {
		n.Spec.IPAM = &api.IPAMOptions{Configs: []*api.IPAMConfig{{Subnet: subnet}}}
	}
	return n
}

func subnetOf(n *api.Network) netip.Prefix {
	v4, _ := subnetsOf(n)
	return v4
}

// bridgeNet returns a network that is local to each node.
func bridgeNet(id, subnet string) *api.Network {
	n := overlay(id, subnet)
	n.Spec.DriverConfig.Name = "bridge"
	return n
}

// pooled returns a node with a network pool.
func pooled(id, name, pool string) *api.Node {
	return &api.Node{ID: id, Description: &api.NodeDescription{
		Hostname: name, Engine: &api.EngineDescription{Labels: map[string]string{swarmspec.PoolLabel: pool}},
	}}
}

func ingressNet() *api.Network {
	n := overlay("ingress", "")
	n.Spec.Ingress, n.Spec.DriverConfig = true, &api.Driver{}
	return n
}

// rangeOf returns a pool with the default size of subnets.
func rangeOf(ranges ...string) subnetPool {
	p := subnetPool{bits: OverlayBits}
	for _, r := range ranges {
		p.ranges = append(p.ranges, netip.MustParsePrefix(r))
	}
	return p
}

func TestOverlayIPv6Subnet(t *testing.T) {
	dual := func(id, subnets string) *api.Network {
		n := overlay(id, "")
		n.Spec.Ipv6Enabled, n.Spec.IPAM = true, &api.IPAMOptions{}
		for s := range strings.FieldsSeq(subnets) {
			n.Spec.IPAM.Configs = append(n.Spec.IPAM.Configs, &api.IPAMConfig{Subnet: s})
		}
		return n
	}
	for subnets, want := range map[string]string{
		"":                       "10.2.0.0/24 " + network.LocalSubnet("new").String(),
		"fd01::/120":             "10.2.0.0/24 fd01::/120",
		"fd01::5/64 10.3.0.0/16": "10.3.0.0/16 fd01::/64",
		"fd01::/121":             "use a /120 or larger",
		"10.3.0.0/16 fd01::/120": "use a /112 or larger",
		"fd00::/48":              "overlaps fd00::/64 of network old",
	} {
		n := dual("new", subnets)
		err := completeOverlay(n, []*api.Network{dual("old", "fd00::/64")}, nil, rangeOf("10.2.0.0/16"))
		v4, _, _ := swarmspec.OverlayOf(n)
		_, v6 := swarmspec.SubnetsOf(n.IPAM)
		if got := fmt.Sprint(v4, v6, err); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", subnets, got, want)
		}
	}
}

// A cluster's subnets come from all its ranges, and have the size that it was created with.
func TestSubnetPool(t *testing.T) {
	cluster := &api.Cluster{DefaultAddressPool: []string{"10.2.0.0/26", "10.3.0.0/26"}, SubnetSize: 28}
	pool, err := poolOf(cluster, defaultPool)
	if err != nil {
		t.Fatal(err)
	}
	all := []*api.Network{}
	for i, want := range []string{"10.2.0.0/28", "10.2.0.16/28", "10.2.0.32/28", "10.2.0.48/28", "10.3.0.0/28"} {
		n := overlay(fmt.Sprint("n", i), "")
		if i == 0 {
			n = ingressNet()
		}
		if err := completeOverlay(n, all, nil, pool); err != nil || subnetOf(n).String() != want {
			t.Errorf("subnet %d is %v (%v), want %s", i, subnetOf(n), err, want)
		}
		all = append(all, n)
	}
}

// A new network does not get the subnet of a removed one whose tasks are still stopping.
func TestSubnetOfStoppingTasks(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	old := overlay("old", "10.89.0.0/24")
	x := &api.Task{ID: "t", DesiredState: api.TaskStateRemove, Status: api.TaskStatus{State: api.TaskStateRunning}, Networks: []*api.NetworkAttachment{{Network: old}}}
	if err := s.Update(func(tx store.Tx) error { return store.CreateTask(tx, x) }); err != nil {
		t.Fatal(err)
	}
	n := overlay("new", "")
	if err := storeNetwork(s, n, defaultPool); err != nil || subnetOf(n).String() != "10.89.1.0/24" {
		t.Errorf("the subnet is %v, %v", subnetOf(n), err)
	}
	// One that asks for it waits for them.
	again := overlay("again", "10.89.0.0/24")
	if err := storeNetwork(s, again, defaultPool); err != errSubnetStopping {
		t.Errorf("while the task stops: %v", err)
	}
	created := make(chan error)
	go func() { created <- CreateNetwork(t.Context(), s, again, defaultPool) }()
	if err := errors.Join(s.Update(func(tx store.Tx) error { return store.DeleteTask(tx, "t") }), <-created); err != nil {
		t.Errorf("after its end: %v", err)
	}
}

// The default pool is Docker's, but the subnets at its beginning, which many hosts use, come last.
func TestFreeSubnet(t *testing.T) {
	for _, c := range []struct {
		pool  string
		taken []string
		want  string
	}{
		{"10.0.0.0/8", nil, "10.89.0.0/24"},
		{"10.0.0.0/8", []string{"10.88.0.0/14"}, "10.92.0.0/24"},
		{"10.0.0.0/8", []string{"10.64.0.0/10", "10.128.0.0/9"}, "10.0.0.0/24"},
		{"10.0.0.0/8", []string{"10.0.0.0/8"}, "invalid Prefix"},
		{"10.89.128.0/17", nil, "10.89.128.0/24"},
		{"172.20.0.0/16", []string{"172.20.0.0/24"}, "172.20.1.0/24"},
	} {
		got, _ := freeSubnet(netip.MustParsePrefix(c.pool), 24, func(p netip.Prefix) bool {
			return slices.ContainsFunc(c.taken, func(s string) bool { return netip.MustParsePrefix(s).Overlaps(p) })
		})
		if got.String() != c.want {
			t.Errorf("in %s without %v: %s, want %s", c.pool, c.taken, got, c.want)
		}
	}
}

func TestCompleteOverlay(t *testing.T) {
	pool := rangeOf("10.89.0.0/16")
	all := []*api.Network{bridgeNet("here", "192.168.3.0/24")}
	nodes := []*api.Node{pooled("n1", "vm", "10.88.0.0/16"), pooled("n2", "", "10.89.19.0/24"), {ID: "n3"}, pooled("n4", "odd", "rubbish")}
	for _, c := range []struct{ id, ask, want, refused string }{
		{"ingress", "", "10.89.0.0/20", ""},
		{"one", "", "10.89.16.0/24", ""},
		{"own", "172.20.0.0/16", "172.20.0.0/16", ""},
		{"inside", "10.89.17.0/24", "10.89.17.0/24", ""},
		{"two", "", "10.89.18.0/24", ""},
		{"three", "", "10.89.20.0/24", ""}, // past a node's pool
		{"least", "10.70.0.8/29", "10.70.0.8/29", ""},
		{"clash", "172.20.5.0/24", "", "subnet 172.20.5.0/24 overlaps 172.20.0.0/16 of network own"},
		{"bridge", "192.168.0.0/16", "", "overlaps 192.168.3.0/24 of network here"},
		{"pool", "10.88.77.0/24", "", "overlaps 10.88.0.0/16, the network pool of node vm (its --network-pool)"},
		{"nameless", "10.89.19.128/25", "", "overlaps 10.89.19.0/24, the network pool of node n2"},
		{"two hosts", "10.71.0.0/30", "", "subnet 10.71.0.0/30 is too small for an overlay network"},
		{"no host", "10.71.0.0/31", "", "subnet 10.71.0.0/31 is too small for an overlay network"},
		{"one address", "10.71.0.1/32", "", "too small"},
		{"huge", "0.0.0.0/0", "", "use a /8 to /29"},
		{"loopback", "127.8.0.0/16", "", "127.8.0.0/16 is not a range"},
		{"multicast", "224.1.0.0/16", "", "224.1.0.0/16 is not a range"},
		{"link-local", "169.254.8.0/24", "", "169.254.8.0/24 is not a range"},
	} {
		n := overlay(c.id, c.ask)
		if c.id == "ingress" {
			n = ingressNet()
		}
		err := completeOverlay(n, all, nodes, pool)
		if c.refused != "" {
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%s: %v", c.id, err)
			}
			continue
		}
		subnet, vni, ok := swarmspec.OverlayOf(n)
		if err != nil || !ok || subnet.String() != c.want || vni != uint32(firstVNI+len(all)-1) {
			t.Errorf("%s: %v %d %t %v, want %s", c.id, subnet, vni, ok, err, c.want)
		}
		before := n.Copy()
		if err := completeOverlay(n, all, nodes, rangeOf("10.1.0.0/16")); err != nil || !reflect.DeepEqual(n, before) {
			t.Errorf("%s: settled twice: %v", c.id, err)
		}
		all = append(all, n)
	}
	bridge := overlay("b", "")
	bridge.Spec.DriverConfig.Name = "bridge"
	if err := completeOverlay(bridge, all, nodes, pool); err != nil || bridge.IPAM != nil {
		t.Errorf("a bridge was given %v, %v", bridge.IPAM, err)
	}
	small := rangeOf("10.7.0.0/23")
	for i, want := range []error{nil, nil, errPoolEmpty} {
		n := overlay(fmt.Sprint("s", i), "")
		if err := completeOverlay(n, all, nodes, small); err != want {
			t.Errorf("%d: %v, want %v", i, err, want)
		}
		all = append(all, n)
	}
}

// Every task and node has a unique address in each of its overlay networks. A
// released address is not reused while others are free. A second plan has
// nothing to do.
func TestPlanOverlaysProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := allocView{pool: rangeOf("10.89.0.0/16"), networks: []*api.Network{ingressNet(), overlay("a", ""), overlay("b", "192.168.7.0/27")}}
		for i := range rapid.IntRange(1, 5).Draw(t, "nodes") {
			v.nodes = append(v.nodes, &api.Node{ID: fmt.Sprint("n", i)})
		}
		serial := uint64(0)
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			switch rapid.IntRange(0, 3).Draw(t, "step") {
			case 0, 1:
				serial++
				var nets []*api.NetworkAttachmentConfig
				for _, id := range rapid.SampledFrom([][]string{{"a"}, {"b"}, {"a", "b"}}).Draw(t, "networks") {
					nets = append(nets, &api.NetworkAttachmentConfig{Target: id})
				}
				v.tasks = append(v.tasks, &api.Task{
					ID: fmt.Sprint("t", serial), Meta: api.Meta{Version: api.Version{Index: serial}},
					Spec: api.TaskSpec{Networks: nets}, Status: api.TaskStatus{State: api.TaskStateNew},
				})
			case 2:
				if len(v.tasks) > 0 {
					v.tasks[rapid.IntRange(0, len(v.tasks)-1).Draw(t, "dead")].Status.State = api.TaskStateFailed
				}
			case 3:
				if len(v.tasks) > 0 {
					i := rapid.IntRange(0, len(v.tasks)-1).Draw(t, "gone")
					v.tasks = append(v.tasks[:i:i], v.tasks[i+1:]...)
				}
			}
			apply(&v, planReadOnly(v, time.Unix(1, 0)))
			if again := planReadOnly(v, time.Unix(2, 0)); len(again.networks)+len(again.nodes) > 0 || len(again.tasks) > 0 {
				t.Fatalf("a second plan: networks %v, nodes %v, tasks %v", again.networks, again.nodes, again.tasks)
			}
			owner := map[string]string{}
			claim := func(who string, at *api.NetworkAttachment) {
				p, ok := swarmspec.AttachmentAddr(at)
				subnet, _, _ := swarmspec.OverlayOf(find(v.networks, at.Network.ID))
				if !ok || !subnet.Contains(p.Addr()) || p.Bits() != subnet.Bits() || p.Addr() == subnet.Addr() || p.Addr() == subnet.Addr().Next() || !subnet.Contains(p.Addr().Next()) {
					t.Fatalf("%s has %v in %v", who, at.Addresses, subnet)
				}
				if other := owner[p.String()]; other != "" {
					t.Fatalf("%s and %s both have %v", who, other, p)
				}
				owner[p.String()] = who
			}
			for _, n := range v.nodes {
				if len(n.Attachments) != 3 {
					t.Fatalf("node %s is in %d networks", n.ID, len(n.Attachments))
				}
				for _, at := range n.Attachments {
					claim(n.ID, at)
				}
			}
			for _, x := range v.tasks {
				if x.Status.State == api.TaskStatePending {
					for _, at := range x.Networks {
						claim(x.ID, at)
					}
				}
			}
		}
	})
}

func find(networks []*api.Network, id string) *api.Network {
	for _, n := range networks {
		if n.ID == id {
			return n
		}
	}
	return nil
}

// apply returns the view after a plan.
func apply(v *allocView, p allocPlan) {
	for _, n := range p.networks {
		for i := range v.networks {
			if v.networks[i].ID == n.ID {
				v.networks[i] = n
			}
		}
	}
	for _, n := range p.nodes {
		for i := range v.nodes {
			if v.nodes[i].ID == n.ID {
				v.nodes[i] = n
			}
		}
	}
	for _, n := range p.tasks {
		for i := range v.tasks {
			if v.tasks[i].ID == n.ID {
				v.tasks[i] = n
			}
		}
	}
}

// A task of a full network says so, and continues when there is an address.
func TestOverlayFull(t *testing.T) {
	v := allocView{networks: []*api.Network{overlay("small", "10.1.1.0/29")}, nodes: []*api.Node{{ID: "n"}}}
	for i := range 5 { // .2 to .6, of which the node has one
		v.tasks = append(v.tasks, &api.Task{ID: fmt.Sprint(i), Meta: api.Meta{Version: api.Version{Index: uint64(i)}}, Status: api.TaskStatus{State: api.TaskStateNew},
			Spec: api.TaskSpec{Networks: []*api.NetworkAttachmentConfig{{Target: "small"}}}})
	}
	apply(&v, planReadOnly(v, time.Unix(1, 0)))
	var waiting []*api.Task
	for _, x := range v.tasks {
		if x.Status.State == api.TaskStateNew {
			waiting = append(waiting, x)
		}
	}
	if len(waiting) != 1 || !strings.Contains(waiting[0].Status.Err, "no address is left in network small") {
		t.Fatalf("%v", waiting)
	}
	v.tasks[0].Status.State = api.TaskStateFailed // its address is taken only because there is no other
	apply(&v, planReadOnly(v, time.Unix(1, 0)))
	for _, x := range v.tasks[1:] {
		if x.Status.State != api.TaskStatePending {
			t.Errorf("%+v", x.Status)
		}
	}
}

var defaultPool = netip.MustParsePrefix("10.0.0.0/8")
