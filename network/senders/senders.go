// SPDX-License-Identifier: BSD-2-Clause

// Package senders knows from which addresses the tunnel packets of the other nodes come.
//
// Usually that is the address which a node advertises. NAT replaces it, and then does the same to the node's
// connections, which are authenticated. So their source addresses count too, as this node or the leader sees them.
package senders

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"satld/internal/host/atomicfile"
	"satld/internal/util/loop"
)

const (
	// callerHold is how long a node's calls must stay away from an address before another one replaces it. Two
	// connections from different addresses would otherwise rewrite the packet filter at each call.
	callerHold = 10 * time.Second
	// learningTime is how long tunnels of an earlier release stay open to all hosts. Nodes call each other
	// several times meanwhile, so those behind NAT lose no packet in an upgrade.
	learningTime = 15 * time.Second
	// saveRetry is the pause after a failed write of the file.
	saveRetry = 5 * time.Second
)

// Listed is what the cluster's store says about a node.
type Listed struct {
	Host netip.Addr // which it advertises for tunnels
	Seen netip.Addr `json:",omitzero"` // from which it connects to the managers, if that is another one
}

// node has the addresses of a node. It is the format of the file.
type node struct {
	Listed
	Caller netip.Addr `json:",omitzero"` // from which its calls come
	Path   netip.Addr `json:",omitzero"` // from which its last call along the tunnels' route came

	called time.Time // from Caller
}

// List has the addresses of all other nodes. It keeps them in a file, because a new daemon writes the
// packet filter before it has heard from the cluster. It is safe for concurrent use.
type List struct {
	file    string
	changed func()
	log     *slog.Logger
	unsaved chan struct{} // capacity 1

	mu       sync.Mutex
	nodes    map[string]node // by ID; nil while they are unknown
	addrs    []netip.Addr    // of nodes; sorted, and replaced at a change
	learning bool
}

// Open returns the list in a file, which may be missing. inUse says that tunnels exist already. changed is
// called when Addrs has another result, and must not block.
func Open(file string, inUse bool, changed func(), log *slog.Logger) *List {
	l := &List{file: file, changed: changed, log: log, unsaved: make(chan struct{}, 1)}
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &l.nodes)
	}
	if err != nil {
		l.nodes, l.learning = nil, inUse
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("ignoring the saved addresses of other nodes", "file", file, "err", err)
	}
	l.addrs = addrsOf(l.nodes)
	return l
}

// Addrs returns the sorted addresses, and whether they are complete enough to drop the packets of all others.
func (l *List) Addrs() (addrs []netip.Addr, known bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.addrs, l.nodes != nil && !l.learning
}

// SetNodes replaces the nodes, which are given by ID. One that has moved loses its former addresses.
func (l *List) SetNodes(listed map[string]Listed) {
	l.mu.Lock()
	defer l.mu.Unlock()
	same := l.nodes != nil && len(l.nodes) == len(listed)
	nodes := make(map[string]node, len(listed))
	for id, now := range listed {
		n := l.nodes[id]
		same = same && n.Listed == now
		if n.Host != now.Host {
			n = node{}
		}
		n.Listed = now
		nodes[id] = n
	}
	if !same {
		l.nodes = nodes
		l.publish()
	}
}

// CalledFrom records the source address of any authenticated call of a node.
func (l *List) CalledFrom(id string, from netip.Addr) {
	l.edit(id, func(n *node) {
		if n.Caller == from || time.Since(n.called) >= callerHold {
			n.Caller, n.called = from, time.Now()
		}
	})
}

// IntroducedFrom records the source address of an authenticated call that took the route of a node's tunnels.
func (l *List) IntroducedFrom(id string, from netip.Addr) {
	l.edit(id, func(n *node) { n.Path = from })
}

// edit changes a node of the cluster. A removed one still has a certificate that workers accept.
func (l *List) edit(id string, change func(*node)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, member := l.nodes[id]
	if !member {
		return
	}
	n := before
	change(&n)
	l.nodes[id] = n
	if !slices.Equal(n.addrs(), before.addrs()) {
		l.publish()
	}
}

// publish makes a change known; the caller holds the lock.
func (l *List) publish() {
	l.addrs = addrsOf(l.nodes)
	loop.Nudge(l.unsaved)
	l.changed()
}

func (n node) addrs() []netip.Addr {
	return sorted([]netip.Addr{n.Host, n.Seen, n.Caller, n.Path})
}

func addrsOf(nodes map[string]node) (all []netip.Addr) {
	for _, n := range nodes {
		all = append(all, n.addrs()...)
	}
	return sorted(all)
}

// sorted returns each valid address once, in the form that packet filters take.
func sorted(addrs []netip.Addr) []netip.Addr {
	addrs = slices.DeleteFunc(addrs, func(a netip.Addr) bool { return !a.IsValid() })
	for i, a := range addrs {
		addrs[i] = a.Unmap().WithZone("")
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

// Run saves each change until ctx is done.
func (l *List) Run(ctx context.Context) error {
	if !l.learn(ctx) {
		return nil
	}
	for failing := false; ctx.Err() == nil; {
		if !loop.Wait(ctx, l.unsaved, -1) && len(l.unsaved) == 0 {
			break
		}
		err := l.save()
		if err != nil && !failing {
			// With an old file, the next daemon would begin by dropping the packets of new nodes.
			l.log.Warn("cannot save the addresses of other nodes; retrying", "err", errors.Join(err, os.RemoveAll(l.file)))
		}
		if failing = err != nil; failing && loop.Sleep(ctx, saveRetry) {
			loop.Nudge(l.unsaved)
		}
	}
	return nil
}

// learn waits for learningTime if the list needs it, and reports whether it is over.
func (l *List) learn(ctx context.Context) bool {
	if !l.learning { // only this goroutine writes it
		return true
	}
	if !loop.Sleep(ctx, learningTime) {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.learning = false
	l.changed()
	return true
}

func (l *List) save() error {
	l.mu.Lock()
	data, err := json.Marshal(l.nodes)
	l.mu.Unlock()
	if err != nil {
		return err
	}
	return atomicfile.Write(l.file, data, 0o600)
}
