// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/internal/util/loop"
)

// nudgeTimeout limits the call that tells a node about the end of a move.
const nudgeTimeout = 2 * time.Second

// NeededVolumes returns the volumes of this node that tasks run with, or are about to, each with the name
// of a task. Between two tasks of a slot, no container may have the volume. Only the leader knows them.
// The volumes of stopped services have "" for the task.
func (n *Node) NeededVolumes(ctx context.Context) (map[string]string, error) {
	ctx, cancel := context.WithTimeout(ctx, volumestate.Timeout)
	defer cancel()
	var needed map[string]string
	err := n.current.Load().calls.AskLeader(ctx, rpc.CallGetNeeded, struct{}{}, &needed)
	if err != nil && n.holdsWholeStore() { // with a full disk, it does not lead
		return readNeededVolumes(n.Store(), n.NodeID())
	}
	if err != nil {
		return nil, fmt.Errorf("ask the leader which volumes tasks need: %w", err)
	}
	return needed, nil
}

// holdsWholeStore reports whether this node is the only manager, and has loaded its store.
func (n *Node) holdsWholeStore() bool {
	m := n.current.Load()
	return m.raft != nil && len(m.raft.Members()) == 1 && loop.Closed(m.ready.loaded)
}

// VolumeLocations returns the named volumes of all nodes, including those that are down. Only a
// manager knows them.
func (n *Node) VolumeLocations() (out []VolumeLocation) {
	n.Store().View(func(tx store.ReadTx) {
		state, err := volumestate.Read(tx)
		if err != nil {
			n.log.Error("cannot read the locations of volumes", "err", err)
		}
		for _, on := range state.Locations {
			for _, l := range on {
				if store.GetNode(tx, l.NodeID) != nil {
					out = append(out, l)
				}
			}
		}
	})
	return out
}

// VolumesOf returns the names of the volumes that a task needs on its node.
func (n *Node) VolumesOf(t *api.Task) (names []string) {
	n.Store().View(func(tx store.ReadTx) { names = volumestate.NamesOf(t, store.GetNode(tx, t.NodeID)) })
	return names
}

// BeginMove announces a move, before a node sends or receives anything for it. Until end is
// called, the nodes keep what they have received. Moves that the leader does not know are ended on
// the nodes: their coordinator is gone. Only the leader can begin one.
func (n *Node) BeginMove(moveID string) (end func(), err error) {
	m := n.current.Load()
	if m.raft == nil || !m.raft.Leads() {
		return nil, errdefs.ErrUnavailable.WithMessage("this node does not lead the cluster: try again")
	}
	return m.volumeLeader.BeginMove(moveID), nil
}

// HoldVolume stops the tasks that use a volume on a node. Their successors wait until
// ReleaseVolume. Only the leader can hold volumes; if it loses the leadership, the next leader
// releases them. The tasks may still be ending when HoldVolume returns. The error is an
// errdefs.ErrConflict if the volume is already held.
func (n *Node) HoldVolume(_ context.Context, hold VolumeHold) error {
	if hold.ID == "" || hold.Volume == "" || hold.NodeID == "" || hold.Reason == "" {
		return errdefs.ErrInvalidArgument.WithMessage("a hold needs an ID, a volume, a node and a reason")
	}
	if err := n.current.Load().volumeLeader.Hold(hold); err != nil {
		return fmt.Errorf("stop the tasks with volume %s: %w", hold.Volume, err)
	}
	return nil
}

// ReleaseVolume ends holds, all or none. If movedTo is not "", the volumes are on that node from now on: this is
// the moment that decides a move. Both nodes learn of it, even if they are down now, and call
// Volumes.Finish: first the new one, where tasks start then, and after it the old one, which deletes
// its data. If the new node is removed from the cluster before it has finished, the volume stays on
// the old one.
//
// It can be repeated after an error of unknown outcome. The error is an errdefs.ErrNotFound if there
// is no such hold.
func (n *Node) ReleaseVolume(_ context.Context, movedTo string, holdIDs ...string) error {
	if err := n.current.Load().volumeLeader.Release(movedTo, holdIDs...); err != nil {
		return fmt.Errorf("release volume: %w", err)
	}
	return nil
}

// nudgeVolumes makes a node report its volumes now: the answer tells it which moves to finish. If
// that fails, the node learns it with its next report.
func (m *membership) nudgeVolumes(nodeID string) {
	ctx, cancel := context.WithTimeout(context.Background(), nudgeTimeout)
	defer cancel()
	var addr string
	var err error
	if nodeID == m.id.NodeID() {
		err = m.volumes.Report(ctx, true)
	} else if addr, err = m.addrOfNode(nodeID); err == nil {
		err = m.conns.CallNode(ctx, nodeID, addr, rpc.CallAskVolumes, struct{}{}, nil)
	}
	if err != nil {
		m.log.Debug("node will learn about the end of a move later", "node_id", nodeID, "err", err)
	}
}

// ReportVolumes tells the leader about the volumes of this node, if they have changed since the last
// report.
func (n *Node) ReportVolumes(ctx context.Context) error {
	return n.current.Load().volumes.Report(ctx, false)
}

// RecreateDeleted creates those of some directories again that tasks of this manager have written to, and that the user
// has deleted. It returns their paths.
func (n *Node) RecreateDeleted(ctx context.Context, paths []string) (_ []string, err error) {
	var state volumestate.State
	n.Store().View(func(tx store.ReadTx) { state, err = volumestate.Read(tx) })
	if err != nil {
		return nil, err
	}
	deleted := state.Directories[n.NodeID()].Deleted(ctx, paths)
	if len(deleted) == 0 {
		return nil, nil
	}
	for _, dir := range deleted {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return nil, fmt.Errorf("create the deleted directory %s again: %w", dir, err)
		}
	}
	return deleted, n.ReportVolumes(ctx)
}
