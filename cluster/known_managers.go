// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/remotes"

	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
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
	conns     *rpc.Conns
	log       *slog.Logger

	mu   sync.Mutex // also held while the leader's list is applied to remotes
	told []api.Peer // the leader's last list
}

// run records the managers until ctx is done. On a manager it also updates the agent's list of
// managers; a worker's agent gets that list with every session.
func (k *knownManagers) run(ctx context.Context) error {
	for {
		k.save(k.others())
		if k.quorum == nil {
			k.tryAdvertised(ctx)
		}
		if !loop.Sleep(ctx, recordInterval) {
			return nil
		}
	}
}

func (k *knownManagers) save(managers []api.Peer) {
	if err := k.record.setManagers(managers); err != nil {
		k.log.Warn("cannot record managers", "err", err)
	}
}

// tell takes the leader's list of managers. A worker keeps the addresses that have worked, until tryAdvertised finds
// that the new ones work too.
func (k *knownManagers) tell(managers []api.Peer) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.told = managers
	if k.quorum == nil {
		managers = withKnownAddrs(managers, k.inUse())
	}
	k.updateRemotes(managers)
	for _, p := range managers {
		k.remotes.ObserveIfExists(p, remotes.DefaultObservationWeight)
	}
}

func (k *knownManagers) inUse() []api.Peer { return slices.Collect(maps.Keys(k.remotes.Weights())) }

// withKnownAddrs returns the leader's managers, each at its known address if it has one. The addresses
// of the join, which have no ID, stay unless a manager advertises one of them.
func withKnownAddrs(told, known []api.Peer) []api.Peer {
	out := slices.Clone(told)
	joined := slices.DeleteFunc(slices.Clone(known), func(p api.Peer) bool { return p.NodeID != "" })
	for i, p := range told {
		if j := slices.IndexFunc(known, func(o api.Peer) bool { return o.NodeID == p.NodeID }); j >= 0 {
			out[i] = known[j]
		}
		if slices.Contains(joined, api.Peer{Addr: p.Addr}) {
			joined = nil
		}
	}
	return append(out, joined...)
}

// tryAdvertised makes a worker use each manager at its advertised address if it answers there, or else at that of the join.
func (k *knownManagers) tryAdvertised(ctx context.Context) {
	k.mu.Lock()
	told, known := k.told, k.inUse()
	k.mu.Unlock()
	var joined []string
	for _, p := range known {
		if p.NodeID == "" {
			joined = append(joined, p.Addr)
		}
	}
	for _, p := range told {
		if len(joined) == 0 && slices.Contains(known, p) {
			continue
		}
		for _, addr := range append([]string{p.Addr}, joined...) {
			if at := (api.Peer{NodeID: p.NodeID, Addr: addr}); answers(ctx, k.conns, at) {
				k.move(at)
				break
			}
		}
	}
}

// move makes a node outside raft use a manager at an address where it has just answered. It records the address
// at once, because a promoted node joins raft through the recorded ones.
func (k *knownManagers) move(to api.Peer) {
	k.mu.Lock()
	defer k.mu.Unlock()
	outdated := func(p api.Peer) bool { return p.NodeID == "" || p.NodeID == to.NodeID }
	k.updateRemotes(append(slices.DeleteFunc(k.inUse(), outdated), to))
	k.save(append(slices.DeleteFunc(k.record.managers(), outdated), to))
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
	for _, p := range current {
		if _, known := k.remotes.Weights()[p]; !known && p.NodeID != k.self {
			k.remotes.Observe(p, remotes.DefaultObservationWeight)
		}
	}
	for p := range k.remotes.Weights() {
		if !slices.Contains(current, p) {
			k.remotes.Remove(p)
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
