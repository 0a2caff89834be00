// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// View is what the store holds about one service. Its objects share memory with
// the store (see storepeek), and must not be modified.
type View struct {
	Service *api.Service // nil if it was removed
	Tasks   []*api.Task
	Nodes   map[string]*api.Node // all nodes for a global service and one whose tasks may or must move, otherwise those of Tasks
	Cluster *api.Cluster         // defaults for new tasks; may be nil
	Balance *balance             // nil unless its tasks may move
	Free    room                 // on the nodes of tasks that reserve less than the service wants
	Awaits  []string             // services that must be healthy before its first tasks start, and are not
	// Vacating has the IDs of the draining nodes on which tasks of any service still have to move or finish.
	Vacating map[string]bool
	// Stepped is when the clock was last set forward. Time limits that were running begin again then.
	Stepped time.Time

	// jobs has the jobs of LabelAfter by the names there. A name of no service has the zero value.
	jobs    map[string]jobRun
	elected time.Time // when the leader began its work; may be zero
	// unreachable reports whether a task's node fails to answer the leader, or says that the running task does not serve. It may be nil.
	unreachable func(*api.Task) bool
	// tx is the immutable snapshot that the view is from, or nil. Few plans need the service's revisions, so these are read late.
	tx store.ReadTx
}

// dependsOnOthers reports whether the service waits for something that no event of its own tasks
// or their nodes announces: for other services to be healthy, to complete, or to leave a draining node.
// Moves for a better balance can wait for a full pass.
func (v View) dependsOnOthers() bool { return len(heldBy(v)) > 0 || v.drains() || v.awaitsJob() }

// drains reports whether a task is on a draining node.
func (v View) drains() bool {
	return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool { return occupies(t) && draining(v.Nodes[t.NodeID]) })
}

// asSeenBy returns a node as the leader sees it. The leader's own node is never
// down: its agent runs in the same process, so missing heartbeats mean that the
// machine stood still. The agent registers again within a second. A node that shuts down is drained.
func asSeenBy(n *api.Node, leader string) *api.Node {
	if swarmspec.ShutsDown(n) {
		n = asDrained(n)
	}
	if n.ID != leader || !isDown(n) {
		return n
	}
	n = n.Copy()
	n.Status.State = api.NodeStatus_UNKNOWN
	return n
}

// bareView reads a service, its tasks and the cluster, without what only Plan needs.
func bareView(tx store.ReadTx, serviceID string) View {
	return View{Service: storepeek.Service(tx, serviceID), Tasks: slices.Collect(storepeek.EachTaskOf(tx, serviceID)), Cluster: storepeek.Cluster(tx), tx: tx}
}

// viewOf reads one service. leader is the ID of the leading node.
func viewOf(tx store.ReadTx, serviceID, leader string) View {
	v := bareView(tx, serviceID)
	v.Nodes = map[string]*api.Node{}
	if rebalances(v.Service) && !slices.ContainsFunc(v.Tasks, yetToServe) { // or else no move begins
		v.Balance = balanceOf(storepeek.EachTask(tx))
	}
	for _, t := range v.Tasks {
		if _, ok := v.Nodes[t.NodeID]; ok || t.NodeID == "" {
			continue
		}
		if n := storepeek.Node(tx, t.NodeID); n != nil {
			v.Nodes[n.ID] = asSeenBy(n, leader)
		}
	}
	drains := v.drains()
	tasksMayMove := v.Balance != nil || drains
	needsAllNodes := tasksMayMove || perNode(v.Service)
	if v.Service != nil && needsAllNodes {
		for n := range storepeek.EachNode(tx) {
			v.Nodes[n.ID] = asSeenBy(n, leader)
		}
	}
	if drains {
		v.Vacating = vacating(tx, v.Nodes)
	}
	v.Free = roomFor(tx, v)
	if v.Service != nil {
		v.Awaits, v.jobs = awaits(v.Service, v.Tasks, func(id string) *api.Node { return storepeek.Node(tx, id) }, func(name string) (*api.Service, []*api.Task) {
			other := storepeek.ServiceNamed(tx, name)
			if other == nil {
				return nil, nil
			}
			return other, slices.Collect(storepeek.EachTaskOf(tx, other.ID))
		})
	}
	return v
}

// yetToServe reports whether a task of a slot should serve, and does not.
func yetToServe(t *api.Task) bool {
	if !isLive(t) || serving(t) {
		return false
	}
	return taskstate.Of(t).Drain.StandsInFor == ""
}

// allViews reads all services by ID. Tasks whose service is gone are under its
// old ID.
func allViews(tx store.ReadTx, leader string) map[string]View {
	services, tasks, cluster := slices.Collect(storepeek.EachService(tx)), storepeek.EachTask(tx), storepeek.Cluster(tx)
	byID := map[string]*api.Node{}
	for n := range storepeek.EachNode(tx) {
		byID[n.ID] = asSeenBy(n, leader)
	}
	busy := vacating(tx, byID)
	views := make(map[string]View, len(services))
	for _, s := range services {
		views[s.ID] = View{Service: s, Nodes: byID, Cluster: cluster, Vacating: busy, tx: tx}
	}
	for t := range tasks {
		if t.ServiceID == "" {
			continue
		}
		v, ok := views[t.ServiceID]
		if !ok {
			v = View{Nodes: byID, Cluster: cluster}
		}
		v.Tasks = append(v.Tasks, t)
		views[t.ServiceID] = v
	}
	ids := make(map[string]string, len(services))
	for _, s := range services {
		ids[s.Spec.Annotations.Name] = s.ID
	}
	balance := sync.OnceValue(func() *balance { return balanceOf(tasks) })
	for _, s := range services {
		v := views[s.ID]
		if rebalances(s) {
			v.Balance = balance()
		}
		v.Awaits, v.jobs = awaits(s, v.Tasks, func(id string) *api.Node { return byID[id] }, func(name string) (*api.Service, []*api.Task) {
			other := views[ids[name]]
			return other.Service, other.Tasks
		})
		views[s.ID] = v
	}
	return views
}

func isGlobal(s *api.Service) bool { return swarm.IsGlobalService(s) }

// perNode reports whether the slots of a service or job are its nodes.
func perNode(s *api.Service) bool { return isGlobal(s) || swarm.IsGlobalJob(s) }

// managed reports whether a service has replicas and rollouts, as opposed to the runs of a job.
func managed(s *api.Service) bool { return isGlobal(s) || swarm.IsReplicatedService(s) }
