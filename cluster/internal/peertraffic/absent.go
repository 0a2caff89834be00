// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/internal/host/atomicfile"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

const (
	// absentEvery is how often an absent or unreachable node is looked at.
	absentEvery = 5 * time.Second
	// absentUnnoticed is how long a node may have been absent before this one notices: until the leader marks it down.
	absentUnnoticed = time.Minute
	// relayLinger is how long the address of an ended task is still relayed after an absence, for the open connections.
	relayLinger = time.Hour
	// relaysFile is beside Config.File.
	relaysFile = "relays.json"
)

// absences follows the absent nodes: those whose machine runs, but whose daemon confirms nothing. Their packet filters
// keep the tasks that this node had when they went away, so this node relays the addresses of those.
type absences struct {
	changed chan struct{} // capacity 1

	mu      sync.Mutex
	recent  map[netip.Addr]recentRelay // the addresses of this node's tasks, until absentUnnoticed after their end
	relays  map[netip.Addr]*owedRelay
	absent  map[string]bool // by node ID
	dirty   bool            // the file is out of date
	failing bool            // its last write failed
}

type recentRelay struct {
	owedRelay
	seen    time.Time
	serving bool
}

// owedRelay is a relay with the reason for it.
type owedRelay struct {
	traffic.Relay
	ContainerID string
	Nodes       []string  // the absent ones that may know the address
	Until       time.Time `json:",omitzero"` // when it ends, once there are none
}

// savedRelays is the content of relaysFile.
type savedRelays struct {
	Self   string
	Relays []*owedRelay
}

func (a *absences) init() {
	a.changed, a.recent = make(chan struct{}, 1), make(map[netip.Addr]recentRelay)
	a.relays, a.absent = make(map[netip.Addr]*owedRelay), make(map[string]bool)
}

// note records the overlay addresses of this node's tasks.
func (a *absences) note(own []traffic.Backend, overlay func(networkID string) bool, now time.Time) {
	for addr, r := range a.recent {
		if r.serving = false; now.Sub(r.seen) > absentUnnoticed {
			delete(a.recent, addr)
		} else {
			a.recent[addr] = r
		}
	}
	for _, b := range own {
		s := b.Standing()
		serving := s.Traffic == condition.Serves && s.Stop == condition.Live
		for _, e := range b.Endpoints {
			if b.ServiceID != "" && overlay != nil && overlay(e.NetworkID) {
				a.recent[e.Addr] = recentRelay{owedRelay{Relay: traffic.RelayOf(b, e), ContainerID: b.ContainerID}, now, serving}
			}
		}
	}
}

// set records whether a node is absent.
func (a *absences) set(nodeID string, absent bool, now time.Time) {
	if a.absent[nodeID] == absent {
		return
	}
	if a.dirty = true; absent {
		a.absent[nodeID] = true
		for addr, r := range a.recent {
			if old := a.relays[addr]; old == nil || old.ContainerID != r.ContainerID {
				a.relays[addr] = &r.owedRelay
			}
			a.relays[addr].Nodes = append(a.relays[addr].Nodes, nodeID)
		}
		return
	}
	delete(a.absent, nodeID)
	for _, r := range a.relays {
		if i := slices.Index(r.Nodes, nodeID); i >= 0 {
			r.Nodes, r.Until = slices.Delete(r.Nodes, i, i+1), now.Add(relayLinger)
		}
	}
}

// expire ends the relays that no node needs any more, or whose addresses others have got.
func (a *absences) expire(owners map[netip.Addr]string, now time.Time) {
	for addr, r := range a.relays {
		if owner, held := owners[addr]; held && owner != r.ContainerID || len(r.Nodes) == 0 && (a.recent[addr].serving || now.After(r.Until)) {
			delete(a.relays, addr)
			a.dirty = true
		}
	}
}

// setAbsent records whether some nodes are absent, and brings the table up to date.
func (t *Exchange) setAbsent(absent map[string]bool) {
	a, now := &t.absences, time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	own, _ := t.Table.LocalBackends()
	a.note(own, t.Reports.Overlay, now)
	for id, is := range absent {
		if is && !a.absent[id] && len(a.recent) > 0 {
			t.Log.Debug("node has no daemon; relaying the addresses of tasks that stop", "node_id", id)
		}
		a.set(id, is, now)
	}
	if len(a.relays) > 0 {
		a.expire(t.held.owners(), now)
	}
	var relays []traffic.Relay
	for _, r := range a.relays {
		relays = append(relays, r.Relay)
	}
	if t.Table.SetRelays(relays); a.dirty {
		loop.Nudge(a.changed)
	}
}

// followAbsences finds out which nodes are absent, and saves the relays, until ctx is done.
func (t *Exchange) followAbsences(ctx context.Context) {
	tick := time.NewTicker(absentEvery)
	defer tick.Stop()
	for look := true; ; {
		page, changed := t.Applied.Get()
		if look && page.Nodes != nil {
			t.setAbsent(t.findAbsent(ctx, page.Nodes))
		}
		t.saveRelays()
		select {
		case <-ctx.Done():
			t.saveRelays()
			return
		case <-t.absences.changed:
			look = loop.Closed(changed)
		case <-changed:
			look = true
		case <-tick.C:
			look = true
		}
	}
}

// findAbsent reports for each node that may be absent, or that was, whether it is.
func (t *Exchange) findAbsent(ctx context.Context, nodes []peers.Peer) map[string]bool {
	t.absences.mu.Lock()
	was, matters := maps.Clone(t.absences.absent), len(t.absences.recent) > 0
	t.absences.mu.Unlock()
	if len(was) == 0 && !matters {
		return nil
	}
	absent := make(map[string]bool, len(was))
	for id := range was {
		absent[id] = false // unless it is still a member
	}
	var mu sync.Mutex
	var asking sync.WaitGroup
	for i := range nodes {
		p := &nodes[i] // a copy would escape to the heap
		unreachable := p.ID != t.Self && t.Observer.Unreachable(p.ID)
		if !was[p.ID] && (!unreachable || !matters) {
			continue
		}
		asking.Go(func() {
			is := (unreachable || !t.confirms(ctx, *p)) && t.machineRuns(ctx, *p)
			mu.Lock()
			defer mu.Unlock()
			absent[p.ID] = is
		})
	}
	if asking.Wait(); ctx.Err() != nil {
		return nil
	}
	return absent
}

// confirms reports whether a node's packet filter holds this node's report.
func (t *Exchange) confirms(ctx context.Context, p peers.Peer) bool {
	ctx, cancel := context.WithTimeout(ctx, t.Settings.Timeout)
	defer cancel()
	err := t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallConfirm, t.Confirmer.Report(), new(peers.Receipt))
	return err == nil
}

func (t *Exchange) machineRuns(ctx context.Context, p peers.Peer) bool {
	ctx, cancel := context.WithTimeout(ctx, t.Settings.Timeout)
	defer cancel()
	return t.knock(ctx, p)
}

func (t *Exchange) relaysPath() string { return filepath.Join(filepath.Dir(t.File), relaysFile) }

// restoreRelays continues with the relays of the last daemon.
func (t *Exchange) restoreRelays() {
	defer t.setAbsent(nil)
	if t.File == "" {
		return
	}
	var saved savedRelays
	data, err := os.ReadFile(t.relaysPath())
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = json.Unmarshal(data, &saved)
	}
	if err != nil {
		t.Log.Warn("ignoring the saved relays for nodes without satld", "file", t.relaysPath(), "err", err)
	}
	a := &t.absences
	a.mu.Lock()
	defer a.mu.Unlock()
	if err != nil || saved.Self != t.Self { // a node has another ID in each cluster
		a.dirty = true
		return
	}
	for _, r := range saved.Relays {
		if r == nil || !r.Addr.Is4() {
			continue
		}
		a.relays[r.Addr] = r
		for _, id := range r.Nodes {
			a.absent[id] = true
		}
	}
}

// saveRelays writes the file if it is out of date. After a failure, the next call retries.
func (t *Exchange) saveRelays() {
	a := &t.absences
	a.mu.Lock()
	if !a.dirty || t.File == "" {
		a.dirty = false
		a.mu.Unlock()
		return
	}
	data, err := json.Marshal(savedRelays{t.Self, slices.Collect(maps.Values(a.relays))})
	none, failing := len(a.relays) == 0, a.failing
	a.dirty = false
	a.mu.Unlock()
	if none {
		err = os.RemoveAll(t.relaysPath())
	} else if err == nil {
		err = atomicfile.Write(t.relaysPath(), data, 0o600)
	}
	if err != nil && !failing {
		t.Log.Warn("cannot save the relays for nodes without satld; retrying", "err", err)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.failing, a.dirty = err != nil, a.dirty || err != nil
}

// owners returns the Backend.ContainerID of the entry that has each address.
func (h *held) owners() map[netip.Addr]string {
	h.mu.Lock()
	defer h.mu.Unlock()
	owners := make(map[netip.Addr]string)
	for _, v := range h.items[peers.KindEntry] {
		for _, e := range v.Entry.Backend.Endpoints {
			owners[e.Addr] = v.Entry.Backend.ContainerID
		}
	}
	return owners
}
