// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/network"
	"satld/network/wireguard"
	"satld/swarmspec"
)

// The store has the public keys of the nodes and the ring as SwarmKit resources of these kinds.
const (
	keysKind = "satl.keys" // see keysID
	ringKind = "satl.ring" // a single one
	ringID   = "satl.ring"
)

// keysID returns the ID of the resource with a node's keys.
func keysID(nodeID string) string { return "keys." + nodeID }

// nodeKeys are the keys of a node, as it has reported them.
type nodeKeys struct {
	Node  string
	Inner netip.Addr // assigned by the leader
	keyReport
}

// keyReport is the body of callReportKeys.
type keyReport struct {
	Keys  []wireguard.Key
	Links wireguard.Links // see wireguard.Node
}

// check returns an error for a report that no node would send.
func (r keyReport) check(nodes int) error {
	if len(r.Links.Nodes) > nodes || len(r.Keys) > 2 {
		return invalid("%d keys and %d links are too many", len(r.Keys), len(r.Links.Nodes))
	}
	for _, k := range r.Keys {
		if _, err := wgtypes.ParseKey(k.Public); err != nil || k.Port == 0 {
			return invalid("key %.50q for port %d is not valid", k.Public, k.Port)
		}
	}
	return nil
}

// readRing returns the ring in the store.
func readRing(tx store.ReadTx) (ring wireguard.Ring, err error) {
	if r := store.GetResource(tx, ringID); r != nil {
		err = decodeResource(r, &ring)
	}
	return ring, err
}

// readNodeKeys returns the keys in the store by the node's ID, without removed nodes.
func readNodeKeys(tx store.ReadTx) (map[string]nodeKeys, error) {
	found, err := store.FindResources(tx, store.ByKind(keysKind))
	out := make(map[string]nodeKeys)
	for _, r := range found {
		var k nodeKeys
		if decodeErr := decodeResource(r, &k); decodeErr != nil {
			err = errors.Join(err, decodeErr)
		} else if store.GetNode(tx, k.Node) != nil {
			out[k.Node] = k
		}
	}
	return out, err
}

// readKeys returns what nodes need to encrypt their traffic. What cannot be decoded is left out: such
// nodes are not reached.
func readKeys(tx store.ReadTx, nodes []*api.Node) (c wireguard.Cluster) {
	ring, err := readRing(tx)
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

// receiveKeys stores a node's report on the leader. A node can only report its own keys, and none that
// another node has.
func (h *leaderHandlers) receiveKeys(ctx context.Context, caller string, in keyReport) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return nil, h.store.Update(func(tx store.Tx) error {
		if store.GetNode(tx, caller) == nil {
			return status.Errorf(codes.Unavailable, "node %s is not in the cluster yet", caller)
		}
		ring, err := readRing(tx)
		if err != nil {
			return err
		}
		all, err := readNodeKeys(tx)
		if err != nil {
			return err
		}
		nodes, err := store.FindNodes(tx, store.All)
		if err != nil {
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
		next := nodeKeys{Node: caller, Inner: all[caller].Inner, keyReport: in}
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
		return putResource(tx, keysKind, keysID(caller), next)
	})
}

// hasEncrypted reports whether there is an encrypted network.
func hasEncrypted(networks []*api.Network) bool {
	return slices.ContainsFunc(networks, swarmspec.IsEncrypted)
}
