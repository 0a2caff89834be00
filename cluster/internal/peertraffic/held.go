// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/internal/util/nested"
	"satld/traffic"
)

// held is the directory that the table holds.
type held struct {
	ownChanged   chan struct{} // capacity 1: the directory has another task of this node
	reachChanged chan struct{} // capacity 1

	begun bool // only the observer uses it

	mu    sync.Mutex
	items map[peers.Kind]peers.Items
	named map[string]map[string]*traffic.Backend // the services, by each of namesOf and by ID
	// Which parts of the last Reach are out of date.
	entriesChanged, keysChanged, claimsChanged bool
}

func (h *held) init() {
	h.ownChanged, h.reachChanged = make(chan struct{}, 1), make(chan struct{}, 1)
	h.items = make(map[peers.Kind]peers.Items)
	h.named = make(map[string]map[string]*traffic.Backend)
	h.entriesChanged, h.keysChanged, h.claimsChanged = true, true, true
}

// apply passes an update to the table, and then to all that depend on what the table holds.
func (t *Exchange) apply(u peers.Update) {
	t.held.updateTable(t.Table, u)
	page, _ := t.Applied.Get()
	nodes, changed := withNodes(page.Nodes, u.Items)
	if routesChanged := t.held.take(t.Self, u.Items); routesChanged && t.Routes != nil {
		t.Routes(t.held.routes())
	}
	if t.File != "" && (len(u.Items)+len(u.Changed) > 0 || u.Unreachable) {
		change := make(peers.Items, len(u.Items))
		maps.Copy(change, u.Items)
		t.unsaved.add(change)
	}
	if changed {
		t.Conns.KeepNodes(nodes)
	}
	if changed || u.Unreachable {
		t.Applied.Set(peers.Page{Nodes: nodes})
	}
	for _, id := range u.Missing { // this node may have missed the alert
		t.detector.Check(id)
	}
}

func (h *held) updateTable(table Table, u peers.Update) {
	if !h.begun { // the table may have the backends of an earlier membership
		h.begun = true
		table.SetRemote(u.Changed)
	} else if len(u.Changed)+len(u.Gone) > 0 {
		table.UpdateRemote(u.Changed, u.Gone)
	}
}

// withNodes returns a sorted list of nodes after a change. It makes a copy if they differ.
func withNodes(nodes []peers.Peer, change peers.Items) (_ []peers.Peer, changed bool) {
	var added []peers.Peer
	replaced := make(map[string]bool)
	for k, v := range change {
		if k.Kind != peers.KindNode {
			continue
		}
		i, had := slices.BinarySearchFunc(nodes, k.ID, func(p peers.Peer, id string) int { return strings.Compare(p.ID, id) })
		if had && v.Node != nil && nodes[i].Addr == v.Node.Addr && nodes[i].Down == v.Node.Down {
			continue
		}
		if replaced[k.ID] = true; v.Node != nil {
			added = append(added, peers.Peer{ID: k.ID, Addr: v.Node.Addr, Down: v.Node.Down})
		}
	}
	if len(replaced) == 0 {
		return nodes, false
	}
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(p peers.Peer) bool { return replaced[p.ID] })
	nodes = append(nodes, added...)
	slices.SortFunc(nodes, func(a, b peers.Peer) int { return strings.Compare(a.ID, b.ID) })
	return nodes, true
}

// take applies a change of the directory, and reports whether that concerns the gateway.
func (h *held) take(self string, change peers.Items) (routesChanged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for k, v := range change {
		switch before := h.items[k.Kind][k].Entry; k.Kind {
		case peers.KindEntry:
			if before == nil && v.Entry != nil && v.Entry.NodeID == self {
				loop.Nudge(h.ownChanged)
			}
			h.entriesChanged = h.entriesChanged || !sameAddresses(self, before, v.Entry)
		case peers.KindNodeKeys:
			h.keysChanged = true
		case peers.KindClaim, peers.KindClaimant:
			h.claimsChanged = true
		case peers.KindCluster:
			h.keysChanged, h.claimsChanged = true, true
			routesChanged = true // each whole directory has this item, even one without routes
		case peers.KindCertificate:
			routesChanged = true
		case peers.KindService:
			routesChanged = routesChanged || hasSite(v.Service) || hasSite(h.items[k.Kind][k].Service)
			for _, name := range namesOf(h.items[k.Kind][k].Service) {
				nested.Delete(h.named, name, k.ID)
			}
			for _, name := range namesOf(v.Service) {
				nested.Put(h.named, name, k.ID, v.Service)
			}
		default:
			continue
		}
		if h.items[k.Kind] == nil {
			h.items[k.Kind] = make(peers.Items)
		}
		h.items[k.Kind].Set(k, v)
	}
	if h.entriesChanged || h.keysChanged || h.claimsChanged {
		loop.Nudge(h.reachChanged)
	}
	return routesChanged
}

func hasSite(service *traffic.Backend) bool { return service != nil && service.Site != nil }

// routes returns the part of the directory that the gateway needs.
func (h *held) routes() route.Directory {
	h.mu.Lock()
	defer h.mu.Unlock()
	d := route.Directory{Sites: make(map[string]route.Site), Certificates: make(map[string]uint64)}
	for k, v := range h.items[peers.KindService] {
		if hasSite(v.Service) {
			d.Sites[k.ID] = *v.Service.Site
		}
	}
	for k, v := range h.items[peers.KindCertificate] {
		d.Certificates[k.ID] = v.Certificate
	}
	return d
}

// namesOf returns the name and the aliases of a service, which may be nil, in lower case.
func namesOf(service *traffic.Backend) []string {
	if service == nil {
		return nil
	}
	names := []string{strings.ToLower(service.ServiceName)}
	for _, e := range service.Endpoints {
		for _, alias := range e.Aliases {
			names = append(names, strings.ToLower(alias))
		}
	}
	return names
}

// sameAddresses reports whether two versions of an entry, which may be nil, need the same tunnels.
func sameAddresses(self string, a, b *peers.Entry) bool {
	if a == nil || b == nil {
		e := cmp.Or(a, b)
		return e == nil || e.NodeID == self || len(e.Backend.Endpoints) == 0
	}
	sameNode := a.NodeID == b.NodeID && a.Host == b.Host && a.Seen == b.Seen && a.FreeBSD == b.FreeBSD
	return sameNode && slices.EqualFunc(a.Backend.Endpoints, b.Backend.Endpoints, func(x, y traffic.Endpoint) bool {
		return x.NetworkID == y.NetworkID && x.Addr == y.Addr
	})
}

// has reports whether the directory has a task.
func (h *held) has(taskID string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.items[peers.KindEntry][peers.Key{Kind: peers.KindEntry, ID: taskID}].Entry != nil
}

func (h *held) receipt(r peers.Report) peers.Receipt {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.items[peers.KindEntry].Receipt(r)
}

// ServicesNamed returns the services with a name or alias that a manager's directory has.
func (t *Exchange) ServicesNamed(name string) (found []traffic.Backend) {
	t.held.mu.Lock()
	defer t.held.mu.Unlock()
	for _, b := range t.held.named[strings.ToLower(name)] {
		found = append(found, *b)
	}
	slices.SortFunc(found, func(a, b traffic.Backend) int { return strings.Compare(a.ServiceID, b.ServiceID) })
	return found
}

// reachInterval is the shortest time between two calls of Config.Reach, which gets everything. A task may
// take 250 ms to get into traffic.
const reachInterval = 20 * time.Millisecond

// publishReach tells Config.Reach which overlay addresses are on which other node, the keys of all
// nodes, and the claims on addresses, whenever these change, until ctx is done.
func (t *Exchange) publishReach(ctx context.Context) error {
	r := peers.Reach{Self: t.Self, Host: t.Host}
	for loop.Wait(ctx, t.held.reachChanged, -1) {
		if begun := time.Now(); t.held.renew(&r) {
			if t.Senders != nil && !r.SameEntries {
				t.listSenders(r.Entries)
			}
			t.Reach(r)
			loop.Sleep(ctx, max(reachInterval, time.Since(begun))) // a burst leaves half of the time to others
		}
	}
	return nil
}

// renew replaces the parts of the last Reach that are out of date, and reports whether there were any.
func (h *held) renew(r *peers.Reach) bool {
	items := make(peers.Items)
	h.mu.Lock()
	r.SameEntries, r.SameKeys, r.SameClaims = !h.entriesChanged, !h.keysChanged, !h.claimsChanged
	h.entriesChanged, h.keysChanged, h.claimsChanged = false, false, false
	for kind, same := range map[peers.Kind]bool{
		peers.KindCluster: false, peers.KindEntry: r.SameEntries, peers.KindNodeKeys: r.SameKeys, peers.KindClaim: r.SameClaims, peers.KindClaimant: r.SameClaims,
	} {
		if !same {
			maps.Copy(items, h.items[kind])
		}
	}
	h.mu.Unlock()
	page := items.Page()
	if !r.SameEntries {
		r.Entries = slices.DeleteFunc(page.Entries, func(e peers.Entry) bool { return e.NodeID == r.Self })
	}
	if !r.SameKeys {
		r.Keys = page.Keys
	}
	if !r.SameClaims {
		r.Claims = page.Claims
	}
	return !r.SameEntries || !r.SameKeys || !r.SameClaims
}
