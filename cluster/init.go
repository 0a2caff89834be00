// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// InitOptions are the options of Docker's `swarm init`. Zero values select the defaults.
type InitOptions struct {
	Addresses
	Pools      []netip.Prefix // for the subnets of overlay networks
	SubnetSize uint32         // prefix length of such a subnet
	VXLANPort  uint32         // UDP port of overlay networks
	// Implicit only makes an inactive node a cluster of one, as at its first start: Init and Join
	// stay possible. It has no effect on other nodes, and excludes the other options.
	Implicit bool
}

// Init implements Docker's `swarm init`. A node has been a cluster since its first start, and
// keeps it unless the options require another one. Init returns an error if the cluster is in
// use, or if an operator has chosen it with an earlier Init or Join.
func (n *Node) Init(ctx context.Context, o InitOptions) error {
	if o.Implicit {
		return n.activate()
	}
	if !n.changing.TryLock() {
		return errChanging
	}
	defer n.changing.Unlock()
	m := n.current.Load()
	if err := m.checkUnused(); err != nil {
		return err
	}
	seed := clusterSeed{Pools: o.Pools, SubnetSize: o.SubnetSize, VXLANPort: o.VXLANPort}
	renew := len(seed.Pools) > 0 || seed.SubnetSize != 0 || seed.VXLANPort != 0
	if renew {
		if err := m.checkNoOverlay(); err != nil {
			return err
		}
		var err error
		if seed.Networks, err = localNetworks(m.store); err != nil {
			return err
		}
	}
	at, err := n.resolve(ctx, o.Addresses, nil)
	if err != nil {
		return err
	}
	record := m.record.get()
	same := at.listener == nil && at.advertise == n.AdvertiseAddr() && at.dataPath == record.DataPath
	at.fill(&record)
	record.Inactive, record.Chosen = false, true
	if same && !renew {
		return m.record.set(record)
	}
	err = n.change(ctx, func() error {
		at.listener.use()
		if !renew {
			return writeRecord(recordPath(n.cfg.StateDir), record)
		}
		record.Seed = seed
		return startCluster(n.cfg.StateDir, record)
	})
	if err != nil {
		at.listener.drop()
	}
	return err
}

// activate makes the store of an inactive node that of a cluster. It waits for other changes,
// because several requests may need the cluster at once.
func (n *Node) activate() error {
	n.changing.Lock()
	defer n.changing.Unlock()
	file := n.current.Load().record
	record := file.get()
	if !record.Inactive {
		return nil
	}
	record.Inactive = false
	if err := file.set(record); err != nil {
		return fmt.Errorf("create a cluster of one node: %w", err)
	}
	n.log.Info("created a cluster of one node", "node_id", n.NodeID())
	return nil
}

// deactivateUnused implements Config.StartInactive. It also applies after the first start, because
// packages start the daemon before anything can configure it.
func (m *membership) deactivateUnused() {
	record := m.record.get()
	if !m.cfg.StartInactive || record.Inactive || record.Restored || m.checkUnused() != nil || m.checkNoOverlay() != nil {
		return
	}
	record.Inactive = true
	if err := m.record.set(record); err != nil {
		m.log.Error("cannot start outside a cluster: this node remains a cluster of one", "err", err)
	}
}

// checkNoOverlay returns an error if this node's cluster has overlay networks, whose subnets a
// new cluster would not have.
func (m *membership) checkNoOverlay() error {
	count := 0
	m.store.View(func(tx store.ReadTx) {
		for n := range storepeek.EachNetwork(tx) {
			if swarmspec.ClusterAssigns(n) && !n.Spec.Ingress {
				count++
			}
		}
	})
	if count > 0 {
		return inUseError{fmt.Sprintf("%d overlay network(s)", count)}
	}
	return nil
}
