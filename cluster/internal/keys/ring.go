// SPDX-License-Identifier: BSD-2-Clause

package keys

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"reflect"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/network"
	"satld/network/wireguard"
	"satld/raft"
	"satld/swarmspec"
)

// ringPeriod is how often the ring is checked without an event, because keys age.
const ringPeriod = time.Second

// Ring decides on the leader which generations of keys the nodes use.
type Ring struct {
	Store    *store.MemoryStore
	Rotation wireguard.Rotation
	Log      *slog.Logger
}

// Run updates the ring until ctx is done.
func (k *Ring) Run(ctx context.Context) error {
	storewatch.Repeat(ctx, k.Store, ringPeriod, func() {
		if err := k.pass(time.Now()); err != nil && ctx.Err() == nil && !errors.As(err, new(*raft.WriteError)) {
			k.Log.Error("cannot update the keys of encrypted networks", "err", err)
		}
	}, api.EventCreateNetwork{}, api.EventDeleteNetwork{}, api.EventCreateNode{}, api.EventDeleteNode{}, api.EventUpdateResource{})
	return nil
}

// pass updates the ring, and removes the keys of removed nodes and all keys without a ring.
func (k *Ring) pass(now time.Time) error {
	var ring, next wireguard.Ring
	var gone []string
	var err error
	k.Store.View(func(tx store.ReadTx) { ring, next, gone, err = k.plan(tx, now) })
	if err != nil || ring == next && len(gone) == 0 {
		return err
	}
	return k.Store.Update(func(tx store.Tx) error {
		// Other writes may have come first.
		ring, next, gone, err := k.plan(tx, now)
		if err != nil {
			return err
		}
		for _, id := range gone {
			err = errors.Join(err, store.DeleteResource(tx, id))
		}
		if ring != next {
			err = errors.Join(err, records.Put(tx, ringKind, ringID, next))
		}
		return err
	})
}

// plan returns the present ring, the next one, and the resources to remove.
func (k *Ring) plan(tx store.ReadTx, now time.Time) (ring, next wireguard.Ring, gone []string, err error) {
	networks, nodes := slices.Collect(storepeek.EachNetwork(tx)), slices.Collect(storepeek.EachNode(tx))
	if ring, err = records.Get[wireguard.Ring](tx, ringID); err != nil {
		return ring, ring, nil, err
	}
	down := make(map[string]bool)
	for _, n := range nodes {
		down[n.ID] = n.Status.State == api.NodeStatus_DOWN || n.Status.State == api.NodeStatus_DISCONNECTED
	}
	c := ReadPublic(tx, nodes)
	needed := slices.ContainsFunc(networks, swarmspec.IsEncrypted) && len(nodes) > 1
	next = c.Plan(now, needed, down, k.Rotation)
	found, err := store.FindResources(tx, store.ByKind(keysKind))
	for _, r := range found {
		var has nodeKeys
		if records.Decode(r, &has) != nil || next.Current == 0 || store.GetNode(tx, has.Node) == nil {
			gone = append(gone, r.ID)
		}
	}
	return ring, next, gone, err
}

// The store has the public keys of the nodes and the ring as SwarmKit resources of these kinds.
const (
	keysKind = "satl.keys" // see keysID
	ringKind = "satl.ring" // a single one
	ringID   = "satl.ring"
)

// IsPublic reports whether ReadPublic reads the resources of a kind.
func IsPublic(kind string) bool { return kind == keysKind || kind == ringKind }

// keysID returns the ID of the resource with a node's keys.
func keysID(nodeID string) string { return "keys." + nodeID }

// nodeKeys are the keys of a node, as it has reported them.
type nodeKeys struct {
	Node  string
	Inner netip.Addr // assigned by the leader
	Report
}

// Report is the body of rpc.CallReportKeys.
type Report struct {
	Keys  []wireguard.Key
	Links wireguard.Links // see wireguard.Node
}

// check returns an error for a report that no node would send.
func (r Report) check(nodes int) error {
	if len(r.Links.Nodes) > nodes || len(r.Keys) > 2 {
		return status.Errorf(codes.InvalidArgument, "%d keys and %d links are too many", len(r.Keys), len(r.Links.Nodes))
	}
	for _, k := range r.Keys {
		if _, err := wgtypes.ParseKey(k.Public); err != nil || k.Port == 0 {
			return status.Errorf(codes.InvalidArgument, "key %.50q for port %d is not valid", k.Public, k.Port)
		}
	}
	return nil
}

// readNodeKeys returns the keys in the store by the node's ID, without removed nodes.
func readNodeKeys(tx store.ReadTx) (map[string]nodeKeys, error) {
	found, err := records.All[nodeKeys](tx, keysKind)
	out := make(map[string]nodeKeys)
	for _, k := range found {
		if store.GetNode(tx, k.Node) != nil {
			out[k.Node] = k
		}
	}
	return out, err
}

// ReadPublic returns what nodes need to encrypt their traffic. What cannot be decoded is left out: such
// nodes are not reached.
func ReadPublic(tx store.ReadTx, nodes []*api.Node) (c wireguard.Cluster) {
	ring, err := records.Get[wireguard.Ring](tx, ringID)
	if err != nil || ring.Current == 0 {
		return c
	}
	c.Ring = ring
	keys, _ := readNodeKeys(tx)
	for _, node := range nodes {
		host, ok := swarmspec.DataPathOf(node)
		if !ok {
			continue
		}
		at, _ := netip.ParseAddr(host) // invalid for a hostname, as in other overlay networks
		has := keys[node.ID]
		c.Nodes = append(c.Nodes, wireguard.Node{ID: node.ID, Host: at, Inner: has.Inner, Keys: has.Keys, Links: has.Links})
	}
	slices.SortFunc(c.Nodes, func(a, b wireguard.Node) int { return a.Inner.Compare(b.Inner) })
	return c
}

// Receive stores a node's report on the leader. A node can only report its own keys, and none that
// another node has.
func Receive(s *store.MemoryStore, caller string, in Report) error {
	return s.Update(func(tx store.Tx) error {
		if store.GetNode(tx, caller) == nil {
			return status.Errorf(codes.Unavailable, "node %s is not in the cluster yet", caller)
		}
		ring, ringErr := records.Get[wireguard.Ring](tx, ringID)
		all, keysErr := readNodeKeys(tx)
		nodes, nodesErr := store.FindNodes(tx, store.All)
		if err := errors.Join(ringErr, keysErr, nodesErr); err != nil {
			return err
		}
		if err := in.check(len(nodes)); err != nil {
			return err
		}
		// The node may not know yet that the ring has changed.
		in.Keys = slices.DeleteFunc(slices.Clone(in.Keys), func(k wireguard.Key) bool {
			return k.Generation == 0 || k.Generation != ring.Current && k.Generation != ring.Next
		})
		used := make(map[netip.Addr]bool)
		for id, other := range all {
			used[other.Inner] = true
			for _, k := range in.Keys {
				if id != caller && slices.ContainsFunc(other.Keys, func(o wireguard.Key) bool { return o.Public == k.Public }) {
					return status.Errorf(codes.PermissionDenied, "key %s belongs to another node", k.Public)
				}
			}
		}
		next := nodeKeys{Node: caller, Inner: all[caller].Inner, Report: in}
		for addr := network.InnerPool.Addr().Next(); !next.Inner.IsValid(); addr = addr.Next() {
			if !network.InnerPool.Contains(addr) {
				return fmt.Errorf("no inner address is left for node %s", caller)
			}
			if !used[addr] {
				next.Inner = addr
			}
		}
		if reflect.DeepEqual(next, all[caller]) {
			return nil
		}
		return records.Put(tx, keysKind, keysID(caller), next)
	})
}
