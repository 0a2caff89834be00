// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"slices"

	"satld/cluster/peers"
)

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
