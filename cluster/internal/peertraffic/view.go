// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/internal/keys"
	"satld/cluster/peers"
	"satld/internal/loop"
	"satld/internal/storepeek"
	"satld/internal/storewatch"
	"satld/network"
	"satld/network/wireguard"
	"satld/swarmspec"
	"satld/traffic"
)

// clusterView is the part of a manager's store that traffic needs: nodes, their tasks, and the
// names of services.
type clusterView struct {
	view     peers.View // the other nodes and their tasks
	self     peers.Peer // this node, as others see it
	ownTasks []peers.Entry
	nodes    []peers.Entry                            // the nodes' own addresses in overlay networks
	services []traffic.Backend                        // with names only
	hosts    map[string]string                        // by node ID
	attached map[string]map[string][]traffic.Endpoint // of containers without a task, by node ID and container ID
	keys     wireguard.Cluster
	claims   network.ClusterClaims
}

func readClusterView(s *store.MemoryStore, self string) clusterView {
	v := clusterView{hosts: map[string]string{}, attached: map[string]map[string][]traffic.Endpoint{}}
	var nodes []*api.Node
	var tasks []*api.Task
	s.View(func(tx store.ReadTx) { // these fail only for unknown selectors
		nodes, _ = store.FindNodes(tx, store.All)
		v.keys = keys.ReadPublic(tx, nodes)
		tasks = storepeek.Tasks(tx)
		services := storepeek.Services(tx)
		v.claims = allocator.ReadClusterClaims(tx, nodes, tasks, services)
		for _, service := range services {
			v.services = append(v.services, swarmspec.ServiceNames(service, func(id string) *api.Network { return store.GetNetwork(tx, id) }))
		}
	})
	withdrawn := map[string]bool{} // nodes, by an operator
	for _, node := range nodes {
		withdrawn[node.ID] = !swarmspec.Ready(node.Spec.Annotations)
		host, ok := swarmspec.DataPathOf(node)
		if !ok {
			continue
		}
		v.hosts[node.ID], v.attached[node.ID] = host, containerEndpoints(node)
		v.nodes = append(v.nodes, nodeAddresses(node, host))
		down := node.Status.State == api.NodeStatus_DOWN || node.Status.State == api.NodeStatus_DISCONNECTED
		if p := (peers.Peer{ID: node.ID, Addr: swarmspec.EngineLabel(node, swarmspec.AddrLabel), Down: down}); node.ID == self {
			v.self = p
		} else {
			v.view.Peers = append(v.view.Peers, p)
		}
	}
	required := requiredBy(tasks)
	for _, t := range tasks {
		if v.hosts[t.NodeID] == "" || t.Status.State > api.TaskStateRunning || t.Status.State < api.TaskStateAssigned {
			continue
		}
		backend, ok := required.backend(t)
		if !ok {
			continue
		}
		// What an operator has withdrawn gets no traffic, whatever its node reports.
		if !swarmspec.Ready(t.Annotations) || withdrawn[t.NodeID] {
			backend.Serving, backend.Fit = false, false
		}
		if t.NodeID == self {
			v.ownTasks = append(v.ownTasks, peers.Entry{NodeID: self, Host: v.hosts[self], Backend: backend})
		} else {
			v.view.Tasks = append(v.view.Tasks, peers.Task{NodeID: t.NodeID, Backend: backend})
		}
	}
	return v
}

// directory returns all nodes with their last reports, and all addresses.
func (v clusterView) directory(reports map[string]peers.Report) ([]peers.Peer, []peers.Entry) {
	nodes, entries := slices.Clone(v.view.Peers), slices.Concat(v.nodes, v.ownTasks)
	if v.self.ID != "" {
		nodes = append(nodes, v.self)
	}
	for i, n := range nodes {
		r := reports[n.ID]
		nodes[i].Containers = r.Attached(v.attached[n.ID])
		r.Containers = nil
		nodes[i].Forwarded = r
	}
	for _, t := range v.view.Tasks {
		entries = append(entries, peers.Entry{NodeID: t.NodeID, Host: v.hosts[t.NodeID], Backend: t.Backend})
	}
	slices.SortFunc(entries, func(a, b peers.Entry) int { return strings.Compare(a.Backend.ContainerID, b.Backend.ContainerID) })
	return nodes, entries
}

// nodeAddresses returns a node's own addresses in overlay networks. Answers to redirected
// traffic go to them.
func nodeAddresses(node *api.Node, host string) peers.Entry {
	e := peers.Entry{NodeID: node.ID, Host: host, Backend: traffic.Backend{ContainerID: "node." + node.ID}}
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

// keepReported returns v with the tasks of an earlier view that their nodes are still stopping:
// see peers.View.KeepReported. That includes this node's own, which workers read in its directory.
func (v clusterView) keepReported(earlier clusterView, reports map[string]peers.Report) clusterView {
	all := v.allTasks()
	for _, t := range all.KeepReported(earlier.allTasks(), reports).Tasks[len(all.Tasks):] {
		if t.NodeID == v.self.ID {
			v.ownTasks = append(v.ownTasks, peers.Entry{NodeID: t.NodeID, Host: v.hosts[t.NodeID], Backend: t.Backend})
		} else {
			v.view.Tasks = append(v.view.Tasks, t)
		}
	}
	return v
}

// allTasks returns a view of the tasks on all nodes.
func (v clusterView) allTasks() peers.View {
	tasks := slices.Clone(v.view.Tasks)
	for _, e := range v.ownTasks {
		tasks = append(tasks, peers.Task{NodeID: e.NodeID, Backend: e.Backend})
	}
	return peers.View{Tasks: tasks}
}

// watchInterval is the shortest time between two changes that storeWatch reports, because the
// store may change continuously. A task may take 250 ms to get into traffic.
const watchInterval = 20 * time.Millisecond

// storeWatch reports changes of the services, tasks, nodes and resources in the store, and of this node's own
// backends.
type storeWatch struct {
	events  <-chan struct{}
	cancel  func()
	own     func() ([]traffic.Backend, <-chan struct{})
	changed loop.Signal
}

func newStoreWatch(s *store.MemoryStore, own func() ([]traffic.Backend, <-chan struct{})) *storeWatch {
	w := &storeWatch{own: own}
	w.events, w.cancel = storewatch.Changes(s.WatchQueue(),
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{},
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
		api.EventUpdateCluster{},                                                        // LabelNameVIP
		api.EventCreateResource{}, api.EventUpdateResource{}, api.EventDeleteResource{}) // the keys of nodes, and claims
	return w
}

// run watches until ctx is done.
func (w *storeWatch) run(ctx context.Context) error {
	for {
		_, ownChanged := w.own()
		select {
		case <-ctx.Done():
			return nil
		case <-w.events:
		case <-ownChanged:
		}
		w.changed.Notify()
		if !loop.Sleep(ctx, watchInterval) {
			return nil
		}
	}
}
