// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storewatch"
	"satld/network/wireguard"
	"satld/raft"
)

// ringPeriod is how often the ring is checked without an event, because keys age.
const ringPeriod = time.Second

// keyRing decides on the leader which generations of keys the nodes use.
type keyRing struct {
	store    *store.MemoryStore
	rotation wireguard.Rotation
	log      *slog.Logger
}

func (k *keyRing) run(ctx context.Context) error {
	storewatch.Repeat(ctx, k.store, ringPeriod, func() {
		if err := k.pass(time.Now()); err != nil && ctx.Err() == nil && !errors.As(err, new(*raft.WriteError)) {
			k.log.Error("cannot update the keys of encrypted networks", "err", err)
		}
	}, api.EventCreateNetwork{}, api.EventDeleteNetwork{}, api.EventCreateNode{}, api.EventDeleteNode{}, api.EventUpdateResource{})
	return nil
}

// pass updates the ring, and removes the keys of removed nodes and all keys without a ring.
func (k *keyRing) pass(now time.Time) error {
	var ring, next wireguard.Ring
	var gone []string
	var err error
	k.store.View(func(tx store.ReadTx) { ring, next, gone, err = k.plan(tx, now) })
	if err != nil || ring == next && len(gone) == 0 {
		return err
	}
	return k.store.Update(func(tx store.Tx) error {
		// Other writes may have come first.
		ring, next, gone, err := k.plan(tx, now)
		if err != nil {
			return err
		}
		for _, id := range gone {
			err = errors.Join(err, store.DeleteResource(tx, id))
		}
		if ring != next {
			err = errors.Join(err, putResource(tx, ringKind, ringID, next))
		}
		return err
	})
}

// plan returns the present ring, the next one, and the resources to remove.
func (k *keyRing) plan(tx store.ReadTx, now time.Time) (ring, next wireguard.Ring, gone []string, err error) {
	networks, networksErr := store.FindNetworks(tx, store.All)
	nodes, nodesErr := store.FindNodes(tx, store.All)
	ring, ringErr := readRing(tx)
	if err := errors.Join(networksErr, nodesErr, ringErr); err != nil {
		return ring, ring, nil, err
	}
	down := make(map[string]bool)
	for _, n := range nodes {
		down[n.ID] = n.Status.State == api.NodeStatus_DOWN || n.Status.State == api.NodeStatus_DISCONNECTED
	}
	c := readKeys(tx, nodes)
	needed := hasEncrypted(networks) && len(nodes) > 1
	next = c.Plan(now, needed, down, k.rotation)
	found, err := store.FindResources(tx, store.ByKind(keysKind))
	for _, r := range found {
		var has nodeKeys
		if decodeResource(r, &has) != nil || next.Current == 0 || store.GetNode(tx, has.Node) == nil {
			gone = append(gone, r.ID)
		}
	}
	return ring, next, gone, err
}
