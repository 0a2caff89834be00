// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"satld/internal/model/condition"
	"satld/network"
	"satld/network/wireguard"
	"satld/traffic"
)

// Kind is the kind of an item in a directory. Readers ignore those that they do not know.
type Kind string

// The kinds, each with what identifies its items. They are part of the protocol between nodes.
const (
	KindNode     Kind = "node"     // the node's ID
	KindEntry    Kind = "entry"    // the task's ID, or Backend.ContainerID for a node's own addresses
	KindService  Kind = "service"  // the service's ID
	KindClaimant Kind = "claimant" // the service's ID
	KindClaim    Kind = "claim"    // the address
	KindNodeKeys Kind = "keys"     // the node's ID
	KindCluster  Kind = "cluster"  // "": there is only one

	KindCertificate Kind = "certificate" // the host of a route
)

// Key identifies an item.
type Key struct {
	Kind Kind
	ID   string
}

// Value is the content of an item, in the field for its kind. What it refers to is shared, and
// never modified.
type Value struct {
	Node     *Peer            `json:",omitempty"`
	Entry    *Entry           `json:",omitempty"`
	Service  *traffic.Backend `json:",omitempty"`
	Claimant *network.Service `json:",omitempty"`
	Claim    *network.Claim   `json:",omitempty"`
	NodeKeys *wireguard.Node  `json:",omitempty"`
	Cluster  *Cluster         `json:",omitempty"`
	// Certificate is the version of one. The directory has no keys, because nodes save it.
	Certificate uint64 `json:",omitempty"`
	// Attached has the endpoints that the store has given to a Node's containers without a task, by
	// their IDs. Only managers know it.
	Attached map[string][]traffic.Endpoint `json:"-"`
}

// Cluster is what a directory says about the cluster as a whole.
type Cluster struct {
	Ring   wireguard.Ring
	Claims bool // false in a directory that a release without claims has saved
}

// gone reports whether v is the zero Value.
func (v Value) gone() bool {
	return v.Node == nil && v.Entry == nil && v.Service == nil && v.Claimant == nil && v.Claim == nil && v.NodeKeys == nil && v.Cluster == nil && v.Certificate == 0
}

// Items are a directory, or a change of one. In a change, the zero Value removes an item, and
// maps.Copy adds a later change.
type Items map[Key]Value

// Set sets or removes an item, and reports whether that made a difference.
func (s Items) Set(k Key, v Value) bool {
	if reflect.DeepEqual(s[k], v) {
		return false
	}
	if s[k] = v; v.gone() {
		delete(s, k)
	}
	return true
}

// Apply applies a change, and deletes from it what makes no difference.
func (s Items) Apply(change Items) {
	maps.DeleteFunc(change, func(k Key, v Value) bool { return !s.Set(k, v) })
}

// Replacing turns a whole directory into a change that removes all other items of an earlier one.
func (s Items) Replacing(earlier Items) Items {
	for k := range earlier {
		if _, stays := s[k]; !stays {
			s[k] = Value{}
		}
	}
	return s
}

// Entry is a task, or a node itself, with its addresses in overlay networks.
type Entry struct {
	NodeID string // the node that it is on
	Host   string // that node's address, without a port
	// Backend serves if the task is RUNNING and should remain so. For a node itself, it has only an ID and
	// addresses. Its JSON name is part of the protocol between nodes.
	Backend traffic.Backend `json:"Member"`
	FreeBSD bool            `json:",omitempty"` // only in the entry of a node itself
	// Seen is likewise only there. It is the address from which the node connects to the managers, unless that is Host.
	Seen netip.Addr `json:",omitzero"`
}

// ShouldServe reports whether the store has the task as RUNNING, and wants it to get traffic.
func (e *Entry) ShouldServe() bool { return e.Backend.Standing().Traffic == condition.Serves }

// Key returns the key of the entry's item.
func (e *Entry) Key() Key {
	return Key{KindEntry, cmp.Or(e.Backend.TaskID, e.Backend.ContainerID, e.NodeID)}
}

// Page is a whole directory, which is how a node saves it.
type Page struct {
	Nodes   []Peer
	Entries []Entry
	// Services have only names and networks, which stay theirs while they have no tasks.
	Services []traffic.Backend
	Keys     wireguard.Cluster // for encrypted networks
	Claims   network.ClusterClaims
}

// Items returns the items of the page.
func (p Page) Items() Items {
	s := Items{{Kind: KindCluster}: {Cluster: &Cluster{Ring: p.Keys.Ring, Claims: p.Claims.Services != nil}}}
	for _, n := range p.Nodes {
		s[Key{KindNode, n.ID}] = Value{Node: &n}
	}
	for _, e := range p.Entries {
		s[e.Key()] = Value{Entry: &e}
	}
	for _, b := range p.Services {
		s[Key{KindService, cmp.Or(b.ServiceID, b.ServiceName)}] = Value{Service: &b}
	}
	for _, n := range p.Keys.Nodes {
		s[Key{KindNodeKeys, n.ID}] = Value{NodeKeys: &n}
	}
	for id, service := range p.Claims.Services {
		s[Key{KindClaimant, id}] = Value{Claimant: &service}
	}
	for a, c := range p.Claims.Overlays {
		s[Key{KindClaim, a.String()}] = Value{Claim: &c}
	}
	return s
}

// Page returns a directory as a page.
func (s Items) Page() (p Page) {
	if c := s[Key{Kind: KindCluster}].Cluster; c != nil {
		if p.Keys.Ring = c.Ring; c.Claims {
			p.Claims = network.ClusterClaims{Services: make(map[string]network.Service), Overlays: make(network.Claims)}
		}
	}
	for k, v := range s {
		switch {
		case v.Node != nil:
			p.Nodes = append(p.Nodes, *v.Node)
		case v.Entry != nil:
			p.Entries = append(p.Entries, *v.Entry)
		case v.Service != nil:
			p.Services = append(p.Services, *v.Service)
		case v.NodeKeys != nil:
			p.Keys.Nodes = append(p.Keys.Nodes, *v.NodeKeys)
		case p.Claims.Services == nil:
		case v.Claimant != nil:
			p.Claims.Services[k.ID] = *v.Claimant
		case v.Claim != nil:
			if a, err := netip.ParseAddr(k.ID); err == nil { // else no packet can be for it
				p.Claims.Overlays[a] = *v.Claim
			}
		}
	}
	slices.SortFunc(p.Nodes, func(a, b Peer) int { return strings.Compare(a.ID, b.ID) })
	slices.SortFunc(p.Entries, func(a, b Entry) int { return strings.Compare(a.Backend.ContainerID, b.Backend.ContainerID) })
	slices.SortFunc(p.Services, func(a, b traffic.Backend) int { return strings.Compare(a.ServiceID, b.ServiceID) })
	slices.SortFunc(p.Keys.Nodes, func(a, b wireguard.Node) int { return cmp.Or(a.Inner.Compare(b.Inner), strings.Compare(a.ID, b.ID)) })
	return p
}

// Reach says how a node reaches the overlay addresses on other nodes.
type Reach struct {
	Self    string  // the node's own ID
	Host    string  // its own address, without a port
	Entries []Entry // of their backends, only the endpoints are kept up to date
	Keys    wireguard.Cluster
	Claims  network.ClusterClaims
	// These say which parts are the same as in the last Reach.
	SameEntries, SameKeys, SameClaims bool
}
