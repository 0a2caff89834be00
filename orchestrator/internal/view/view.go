// SPDX-License-Identifier: BSD-2-Clause

// Package view reads from the store what a plan for one service depends on.
package view

import (
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// View is what the leader knows about one service. Its objects share memory with
// the store (see storepeek), and must not be modified.
type View struct {
	Service *api.Service // nil if it was removed
	Tasks   []*api.Task
	Nodes   map[string]*api.Node // all nodes for a global service and one whose tasks may or must move, otherwise those of Tasks
	Cluster *api.Cluster         // defaults for new tasks; may be nil
	Balance *Balance             // nil unless its tasks may move
	Free    Room                 // on the nodes of tasks that reserve less than the service wants
	Awaits  []string             // services that must be healthy before its first tasks start, and are not
	// Suspended has the tasks that a stopped service keeps. They are not among Tasks, except in a Bare view.
	Suspended []*api.Task
	// Vacating has the IDs of the draining nodes on which tasks of any service still have to move or finish.
	Vacating map[string]bool

	// Stepped is when the clock was last set forward. Time limits that were running begin again then.
	Stepped time.Time
	// Elected is when the leader began its work. It may be zero.
	Elected time.Time
	// Unreachable has the IDs of the tasks whose nodes fail to answer the leader, or say that they do not serve.
	Unreachable map[string]bool

	// Jobs has the jobs that the service starts after, by the names in its label. A name of no service has the zero value.
	Jobs map[string]JobRun
	// Tx is the immutable transaction that the view is from, or nil. Few plans need the service's revisions, so these are read late.
	Tx store.ReadTx
}

// DependsOnOthers reports whether a service waits for something that no event of its own tasks
// or their nodes announces: for other services to be healthy, to complete, or to leave a draining node.
// Moves for a better balance can wait for a full pass.
func DependsOnOthers(v View) bool {
	awaitsJob := v.Service != nil && rolloutstate.Of(v.Service.UpdateStatus).HeldByJob()
	return awaitsJob || len(HeldBy(v)) > 0 || v.drains()
}

// drains reports whether a task is on a draining node.
func (v View) drains() bool {
	return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool { return task.Occupies(t) && Draining(v.Nodes[t.NodeID]) })
}

// Migrates reports whether a service is a migration. It stays one if an earlier client drops the mark during a run.
func Migrates(v View) bool {
	if traits.LifetimeOf(&v.Service.Spec) == traits.Migration {
		return true
	}
	return specs.MayMigrate(&v.Service.Spec) && slices.ContainsFunc(v.Tasks, runsMigration)
}

func runsMigration(t *api.Task) bool {
	return task.Occupies(t) && traits.TaskLifetime(t) == traits.Migration
}

// Bare reads a service, its tasks and the cluster, without what only Plan needs.
func Bare(tx store.ReadTx, serviceID string) View {
	return View{Service: storepeek.Service(tx, serviceID), Tasks: slices.Collect(storepeek.EachTaskOf(tx, serviceID)), Cluster: storepeek.Cluster(tx), Tx: tx}
}

// Of reads one service. leader is the ID of the leading node.
func Of(tx store.ReadTx, serviceID, leader string) View {
	v := Bare(tx, serviceID)
	v.Nodes = map[string]*api.Node{}
	if specs.Rebalances(v.Service) && !slices.ContainsFunc(v.Tasks, yetToServe) { // or else no move begins
		v.Balance = BalanceOf(storepeek.EachTask(tx))
	}
	for _, t := range v.Tasks {
		if _, ok := v.Nodes[t.NodeID]; ok || t.NodeID == "" {
			continue
		}
		if n := storepeek.Node(tx, t.NodeID); n != nil {
			v.Nodes[n.ID] = asSeenBy(n, leader)
		}
	}
	v.setSuspendedAside()
	drains := v.drains()
	tasksMayMove := v.Balance != nil || drains
	needsAllNodes := tasksMayMove || specs.PerNode(v.Service)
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
		v.readDependencies()
	}
	return v
}

// setSuspendedAside fills Suspended. The tasks of a removed service are all alike.
func (v *View) setSuspendedAside() {
	if v.Service == nil {
		return
	}
	v.Tasks = slices.DeleteFunc(v.Tasks, func(t *api.Task) bool {
		suspended := taskstate.Suspended(t.Annotations.Labels)
		if suspended {
			v.Suspended = append(v.Suspended, t)
		}
		return suspended
	})
}

// yetToServe reports whether a task of a slot should serve, and does not.
func yetToServe(t *api.Task) bool {
	if !task.Live(t) || condition.Serving(t) {
		return false
	}
	return taskstate.Of(t).Drain.StandsInFor == ""
}

// All reads all services by ID. Tasks whose service is gone are under its
// old ID.
func All(tx store.ReadTx, leader string) map[string]View {
	services, tasks, cluster := slices.Collect(storepeek.EachService(tx)), storepeek.EachTask(tx), storepeek.Cluster(tx)
	byID := map[string]*api.Node{}
	for n := range storepeek.EachNode(tx) {
		byID[n.ID] = asSeenBy(n, leader)
	}
	busy := vacating(tx, byID)
	views := make(map[string]View, len(services))
	for _, s := range services {
		views[s.ID] = View{Service: s, Nodes: byID, Cluster: cluster, Vacating: busy, Tx: tx}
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
	balance := sync.OnceValue(func() *Balance { return BalanceOf(tasks) })
	for _, s := range services {
		v := views[s.ID]
		v.setSuspendedAside()
		if specs.Rebalances(s) {
			v.Balance = balance()
		}
		v.readDependencies()
		views[s.ID] = v
	}
	return views
}
