// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/remotes"

	"satld/cluster/internal/rpc"
	"satld/internal/loop"
)

// recordInterval is how often changed managers are recorded on disk.
const recordInterval = time.Second

// knownManagers lists the cluster's other managers, and records them for the
// next start.
type knownManagers struct {
	self      string
	advertise string
	record    *recordFile
	remotes   remotes.Remotes // the agent's list
	quorum    *rpc.Quorum     // nil on a worker
	log       *slog.Logger
}

// run records the managers until ctx is done. On a manager it also updates the agent's list of
// managers; a worker's agent gets that list with every session.
func (k *knownManagers) run(ctx context.Context) error {
	for {
		if err := k.record.setManagers(k.others()); err != nil {
			k.log.Warn("cannot record managers", "err", err)
		}
		if !loop.Sleep(ctx, recordInterval) {
			return nil
		}
	}
}

// others returns the managers that this node knows, except itself.
func (k *knownManagers) others() []api.Peer {
	if k.quorum != nil {
		current := k.quorum.Managers()
		if len(current) == 0 {
			return k.record.managers() // raft does not know them yet
		}
		k.updateRemotes(current)
	}
	var out []api.Peer
	for p := range k.remotes.Weights() {
		if p.Addr != k.advertise && p.NodeID != k.self {
			out = append(out, p)
		}
	}
	if len(out) == 0 && k.quorum == nil {
		return k.record.managers() // a worker never forgets the last one
	}
	return withoutUnnamedDuplicates(out)
}

// updateRemotes makes the agent's list contain the current managers except this one.
func (k *knownManagers) updateRemotes(current []api.Peer) {
	for p := range k.remotes.Weights() {
		if !slices.Contains(current, p) {
			k.remotes.Remove(p)
		}
	}
	for _, p := range current {
		if _, known := k.remotes.Weights()[p]; !known && p.NodeID != k.self {
			k.remotes.Observe(p, remotes.DefaultObservationWeight)
		}
	}
}

// otherAddrs returns the addresses of the other managers, sorted.
func (k *knownManagers) otherAddrs() []string {
	var out []string
	for _, p := range k.others() {
		out = append(out, p.Addr)
	}
	slices.Sort(out)
	return out
}

// withoutUnnamedDuplicates drops managers without an ID whose address is also
// listed with one. A node joins by an address alone and learns the ID later.
func withoutUnnamedDuplicates(peers []api.Peer) []api.Peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p api.Peer) bool {
		return p.NodeID == "" && slices.ContainsFunc(peers, func(o api.Peer) bool { return o.NodeID != "" && o.Addr == p.Addr })
	})
}
