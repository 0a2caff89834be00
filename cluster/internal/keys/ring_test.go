// SPDX-License-Identifier: BSD-2-Clause

package keys

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/network/wireguard"
	"satld/swarmspec"
)

// TestKeys reports keys of two nodes in a cluster with an encrypted network. Each node gets an inner address.
// No node can report a key of another one. The keys of a removed node disappear at once, and all keys with
// the network.
func TestKeys(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	update := func(f func(tx store.Tx) error) {
		t.Helper()
		if err := s.Update(f); err != nil {
			t.Fatal(err)
		}
	}
	encrypted := &api.Network{ID: "n", Spec: api.NetworkSpec{
		Annotations: api.Annotations{Name: "n"}, DriverConfig: &api.Driver{Name: "overlay", Options: map[string]string{"encrypted": ""}},
	}}
	update(func(tx store.Tx) error {
		for i, id := range []string{"a", "b", "c"} {
			n := &api.Node{ID: id, Description: &api.NodeDescription{Engine: &api.EngineDescription{}}, Status: api.NodeStatus{Addr: fmt.Sprintf("192.0.2.%d", i+1)}}
			n.Description.Engine.Labels = map[string]string{swarmspec.AddrLabel: fmt.Sprintf("192.0.2.%d:2377", i+1)}
			if err := store.CreateNode(tx, n); err != nil {
				return err
			}
		}
		return nil
	})
	ring := &Ring{Store: s, Rotation: wireguard.DefaultRotation, Log: slog.New(slog.DiscardHandler)}
	read := func() (c wireguard.Cluster) {
		s.View(func(tx store.ReadTx) {
			nodes, err := store.FindNodes(tx, store.All)
			if err != nil {
				t.Error(err)
			}
			c = ReadPublic(tx, nodes)
		})
		return c
	}
	pass := func(now time.Time) wireguard.Cluster {
		t.Helper()
		if err := ring.pass(now); err != nil {
			t.Fatal(err)
		}
		return read()
	}
	start := time.Unix(1000, 0)
	if c := pass(start); c.Ring.Current != 0 || len(c.Nodes) > 0 {
		t.Errorf("keys without an encrypted network: %+v", c)
	}
	update(func(tx store.Tx) error { return store.CreateNetwork(tx, encrypted) })
	if c := pass(start); c.Ring.Current != 1000 || len(c.Nodes) != 3 {
		t.Fatalf("no keys for an encrypted network: %+v", c)
	}

	report := func(node, public string) error {
		return Receive(s, node, Report{Keys: []wireguard.Key{{Generation: 1000, Public: public, Port: 4790}, {Generation: 900, Public: public, Port: 4790}}})
	}
	var keys []string
	for range 3 {
		k, err := wgtypes.GeneratePrivateKey()
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, k.PublicKey().String())
	}
	for _, c := range []struct {
		node, key string
		want      codes.Code
	}{
		{"a", keys[0], codes.OK},
		{"b", keys[0], codes.PermissionDenied},
		{"b", keys[1], codes.OK},
		{"b", keys[1], codes.OK},
		{"c", keys[2], codes.OK},
		{"c", "x", codes.InvalidArgument},
		{"x", keys[2], codes.Unavailable},
	} {
		if err := report(c.node, c.key); status.Code(err) != c.want {
			t.Errorf("node %s reports %s: got %v, want %v", c.node, c.key, err, c.want)
		}
	}
	seen := make(map[string]string)
	for _, n := range pass(start).Nodes {
		seen[n.ID] = fmt.Sprint(n.Host, n.Inner, len(n.Keys), n.Keys[0].Generation)
	}
	if want := "map[a:192.0.2.1 198.18.0.1 1 1000 b:192.0.2.2 198.18.0.2 1 1000 c:192.0.2.3 198.18.0.3 1 1000]"; fmt.Sprint(seen) != want {
		t.Errorf("got  %v\nwant %s", seen, want)
	}

	update(func(tx store.Tx) error { return store.DeleteNode(tx, "b") })
	if c := read(); len(c.Nodes) != 2 {
		t.Errorf("the removed node still has keys: %+v", c)
	}
	if c := pass(start.Add(12 * time.Hour)); c.Ring != (wireguard.Ring{Current: 1000, Next: 1000 + 12*60*60}) {
		t.Errorf("old keys are not replaced: %+v", c.Ring)
	}
	update(func(tx store.Tx) error { return store.DeleteNetwork(tx, "n") })
	if c := pass(start); c.Ring.Current != 0 {
		t.Errorf("keys without an encrypted network: %+v", c)
	}
	s.View(func(tx store.ReadTx) {
		if left, err := readNodeKeys(tx); err != nil || len(left) > 0 {
			t.Errorf("left over: %v, %v", left, err)
		}
	})
}
