// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/keys"
	"satld/cluster/peers"
	"satld/cluster/sitecerts"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/nested"
	"satld/network"
	"satld/swarmspec"
	"satld/traffic"
)

// clusterView is the part of a manager's store that traffic needs, as items of a directory: nodes,
// their tasks, the names of services, keys and claims. It takes changes object by object, and holds
// nothing for a task that no other node needs.
type clusterView struct {
	items   peers.Items
	changed peers.Items // since the last call of take

	nodes    map[string]viewedNode            // those with an address
	tasks    map[string]map[string]viewedTask // by node ID and task ID
	nodeOf   map[string]string                // by the ID of each of these tasks
	services map[string]*api.Service
	networks map[string]*api.Network
	cluster  *api.Cluster // empty until the store has one
	required requiredServices
	claims   claimView

	keyed       map[string]bool // the IDs of the nodes whose keys are items
	keysChanged bool
}

type viewedNode struct {
	host      string
	withdrawn bool // by an operator
	// Templates of host names can read these.
	hostname string
	platform api.Platform
}

type viewedTask struct {
	stored  *api.Task
	backend traffic.Backend
}

func viewNode(node *api.Node, host string) viewedNode {
	n := viewedNode{host: host, withdrawn: !swarmspec.Ready(node.Spec.Annotations)}
	if d := node.Description; d != nil {
		n.hostname = d.Hostname
		if d.Platform != nil {
			n.platform = *d.Platform
		}
	}
	return n
}

// readClusterView reads the whole store.
func readClusterView(tx store.ReadTx) *clusterView {
	v := &clusterView{
		items: peers.Items{}, changed: peers.Items{}, nodes: map[string]viewedNode{}, tasks: map[string]map[string]viewedTask{},
		nodeOf: map[string]string{}, services: map[string]*api.Service{}, networks: map[string]*api.Network{},
		required: newRequiredServices(), claims: newClaimView(), keysChanged: true,
	}
	v.cluster = cmp.Or(storepeek.Cluster(tx), &api.Cluster{})
	for n := range storepeek.EachNetwork(tx) {
		v.networks[n.ID] = n
	}
	for _, s := range storepeek.Services(tx) {
		v.setService(s.ID, s)
	}
	for _, n := range storepeek.Nodes(tx) {
		v.setNode(n.ID, n)
	}
	for _, r := range slices.Concat(storepeek.Resources(tx, allocator.ClaimKind), storepeek.Resources(tx, sitecerts.Kind)) {
		v.setResource(r, true)
	}
	for t := range storepeek.EachTask(tx) {
		v.required.set(t.ID, t)
	}
	for t := range storepeek.EachTask(tx) {
		v.setTask(t.ID, t)
	}
	v.required.changed = false
	v.readKeys(tx)
	return v
}

func (v *clusterView) set(kind peers.Kind, id string, value peers.Value) {
	if k := (peers.Key{Kind: kind, ID: id}); v.items.Set(k, value) {
		v.changed[k] = value
	}
}

// take returns the items that have changed since the last call, or nil.
func (v *clusterView) take() (change peers.Items) {
	for a := range v.claims.touched {
		v.set(peers.KindClaim, a.String(), peers.Value{Claim: v.claims.at(a, v.networks)})
	}
	v.claims.touched = nil
	if len(v.changed) > 0 {
		change, v.changed = v.changed, peers.Items{}
	}
	return change
}

// setNode takes the new version of a node, or nil if it was removed. The other setters do the same.
func (v *clusterView) setNode(id string, node *api.Node) {
	v.claims.setNode(id, node)
	before := v.nodes[id]
	var peer, addresses peers.Value
	if host, ok := swarmspec.DataPathOf(node); ok {
		v.nodes[id] = viewNode(node, host)
		down := node.Status.State == api.NodeStatus_DOWN || node.Status.State == api.NodeStatus_DISCONNECTED
		entry := nodeAddresses(node, host)
		peer.Node = &peers.Peer{ID: id, Addr: swarmspec.EngineLabel(node, swarmspec.AddrLabel), Down: down}
		peer.Attached, addresses.Entry = containerEndpoints(node), &entry
	} else {
		delete(v.nodes, id)
	}
	v.set(peers.KindNode, id, peer)
	v.set(peers.KindEntry, nodeEntryPrefix+id, addresses)
	if v.nodes[id] != before {
		v.keysChanged = true
		for taskID, t := range v.tasks[id] {
			v.setEntry(id, taskID, t)
		}
	}
}

func (v *clusterView) setTask(id string, t *api.Task) {
	v.claims.setTask(id, t)
	v.required.set(id, t)
	var b traffic.Backend
	needed := false
	if t != nil && t.Status.State >= api.TaskStateAssigned && t.Status.State <= api.TaskStateRunning {
		b, needed = v.required.backend(t)
	}
	if node, had := v.nodeOf[id]; had {
		delete(v.nodeOf, id)
		nested.Delete(v.tasks, node, id)
		if !needed {
			v.set(peers.KindEntry, id, peers.Value{})
		}
	}
	if !needed {
		return
	}
	// What an operator has withdrawn gets no traffic, whatever its node reports.
	if !swarmspec.Ready(t.Annotations) {
		b = b.Withheld()
	}
	viewed := viewedTask{t, b}
	nested.Put(v.tasks, t.NodeID, id, viewed)
	v.nodeOf[id] = t.NodeID
	v.setEntry(t.NodeID, id, viewed)
}

// setEntry sets the item of a task, which also depends on its node.
func (v *clusterView) setEntry(nodeID, taskID string, t viewedTask) {
	var value peers.Value
	if node := v.nodes[nodeID]; node.host != "" {
		b := t.backend
		b.Hostname = swarmspec.Hostname(t.stored, &api.NodeDescription{Hostname: node.hostname, Platform: &node.platform})
		if node.withdrawn {
			b = b.Withheld()
		}
		value.Entry = &peers.Entry{NodeID: nodeID, Host: node.host, Backend: b}
	}
	v.set(peers.KindEntry, taskID, value)
}

func (v *clusterView) setService(id string, s *api.Service) {
	var names, claimant peers.Value
	if s == nil {
		delete(v.services, id)
	} else {
		v.services[id] = s
		var networks []*api.Network
		b := swarmspec.ServiceNames(s, func(id string) *api.Network {
			if n := v.networks[id]; n != nil {
				networks = append(networks, n)
			}
			return v.networks[id]
		})
		service := allocator.Claimant(s, networks, v.cluster)
		names.Service, claimant.Claimant = &b, &service
	}
	v.set(peers.KindService, id, names)
	v.set(peers.KindClaimant, id, claimant)
}

func (v *clusterView) setNetwork(id string, n *api.Network) {
	before := v.networks[id]
	if v.networks[id] = n; n == nil {
		delete(v.networks, id)
	}
	v.claims.touchNetwork(id)
	if isHost := func(n *api.Network) bool { return n != nil && traits.IsHostNetwork(n) }; isHost(before) != isHost(n) {
		v.setAllServices()
	}
}

func (v *clusterView) setCluster(c *api.Cluster) {
	before := v.cluster.Spec.Annotations.Labels[swarmspec.LabelNameVIP]
	if v.cluster = c; c.Spec.Annotations.Labels[swarmspec.LabelNameVIP] != before {
		v.setAllServices()
	}
}

func (v *clusterView) setAllServices() {
	for id, s := range v.services {
		v.setService(id, s)
	}
}

func (v *clusterView) setResource(r *api.Resource, exists bool) {
	if r.Kind == allocator.ClaimKind {
		v.claims.setClaim(r, exists)
	}
	if r.Kind == sitecerts.Kind {
		var value peers.Value
		if exists {
			value.Certificate = r.Meta.Version.Index
		}
		v.set(peers.KindCertificate, sitecerts.HostOf(r), value)
	}
	v.keysChanged = v.keysChanged || keys.IsPublic(r.Kind)
}

// readKeys reads the keys of all nodes. They depend on no task, so tx may be
// ahead of the view.
func (v *clusterView) readKeys(tx store.ReadTx) {
	v.keysChanged = false
	c := keys.ReadPublic(tx, storepeek.Nodes(tx))
	v.set(peers.KindCluster, "", peers.Value{Cluster: &peers.Cluster{Ring: c.Ring, Claims: true}})
	gone := v.keyed
	v.keyed = make(map[string]bool, len(c.Nodes))
	for _, n := range c.Nodes {
		v.set(peers.KindNodeKeys, n.ID, peers.Value{NodeKeys: &n})
		v.keyed[n.ID] = true
		delete(gone, n.ID)
	}
	for id := range gone {
		v.set(peers.KindNodeKeys, id, peers.Value{})
	}
}

// nodeEntryPrefix precedes a node's ID in the ID of its own entry.
const nodeEntryPrefix = "node."

// nodeAddresses returns a node's own addresses in overlay networks. Answers to redirected
// traffic go to them.
func nodeAddresses(node *api.Node, host string) peers.Entry {
	e := peers.Entry{NodeID: node.ID, Host: host, Backend: traffic.Backend{ContainerID: nodeEntryPrefix + node.ID}}
	e.FreeBSD = node.Description != nil && node.Description.Platform != nil && node.Description.Platform.OS == "freebsd"
	if seen, err := netip.ParseAddr(node.Status.Addr); err == nil && node.Status.Addr != host && !seen.IsLoopback() {
		e.Seen = seen
	}
	for _, at := range node.Attachments {
		if p, ok := swarmspec.AttachmentAddr(at); ok && at.Network != nil {
			e.Backend.Endpoints = append(e.Backend.Endpoints, traffic.Endpoint{NetworkID: at.Network.ID, Addr: p.Addr(), Nameless: true})
		}
	}
	return e
}

// containerEndpoints returns the endpoints of a node's containers without a task, by container ID.
func containerEndpoints(node *api.Node) map[string][]traffic.Endpoint {
	endpoints := make(map[string][]traffic.Endpoint)
	for _, at := range node.Attachments {
		if p, ok := swarmspec.AttachmentAddr(at); ok && at.Network != nil && len(at.Aliases) > 0 {
			subnet, subnet6 := swarmspec.SubnetsOf(at.Network.IPAM)
			e := traffic.Endpoint{NetworkID: at.Network.ID, Addr: p.Addr(), Addr6: network.OverlayAddr6(subnet, subnet6, p.Addr())}
			endpoints[at.Aliases[0]] = append(endpoints[at.Aliases[0]], e)
		}
	}
	return endpoints
}
