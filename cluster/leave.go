// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"

	"github.com/containerd/errdefs"
)

// Leave makes this node inactive: it is in no cluster until the next Join or Init. It keeps the
// networks that exist on this node alone. A manager leaves only with force, and is removed from the
// raft members if possible. A locked manager loses these networks too, because it cannot read them.
func (n *Node) Leave(ctx context.Context, force bool) error {
	if !n.changing.TryLock() {
		return errChanging
	}
	defer n.changing.Unlock()
	m := n.current.Load()
	if !n.Active() {
		return ErrNoMember
	}
	if m.locked && !force {
		return errLeaveLocked
	}
	if m.raft != nil && !force {
		return ErrLeaveManager
	}
	networks, err := localNetworks(m.store)
	if err != nil {
		return err
	}
	if m.raft != nil && len(m.raft.Members()) > 1 {
		bounded, cancel := context.WithTimeout(ctx, joinTimeout)
		if err := m.joiner.leave(bounded); err != nil {
			n.log.Warn("cannot leave raft: demote and remove this node on another manager", "err", err)
		}
		cancel()
	}
	next, err := n.relisten("")
	if err != nil {
		n.log.Warn("still listening on the previous address", "address", n.listen, "err", err)
	}
	defer next.drop()
	return n.change(ctx, func() error {
		next.use()
		return startCluster(n.cfg.StateDir, clusterRecord{Inactive: true, Seed: clusterSeed{Networks: networks}})
	})
}

// ForceNewCluster makes this manager the only node of a new cluster, with everything in its
// store, after the other managers were lost.
func (n *Node) ForceNewCluster(ctx context.Context) error {
	if !n.changing.TryLock() {
		return errChanging
	}
	defer n.changing.Unlock()
	if n.Locked() {
		return ErrLocked
	}
	if n.current.Load().raft == nil {
		return errdefs.ErrFailedPrecondition.WithMessage("this node is a worker: only a manager has the state to make a new cluster from")
	}
	return n.change(ctx, func() error {
		n.cfg.ForceNewCluster = true
		return nil
	})
}
