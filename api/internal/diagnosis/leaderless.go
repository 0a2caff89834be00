// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/cluster/peers"
	"satld/executor"
	"satld/internal/model/condition"
)

// refresh replaces the statuses in the store, which no longer change without a leader, by what this node
// knows: the conditions of its own tasks, and the reports of the other nodes.
func (x Examiner) refresh(inputs []Input) {
	own := map[string]executor.Snapshot{}
	for _, c := range x.Containers.List() {
		own[c.TaskID] = c
	}
	for _, in := range inputs {
		for i, t := range in.Tasks {
			if t.Status.State != api.TaskStateStarting && t.Status.State != api.TaskStateRunning {
				continue
			}
			current := *t
			if c, ok := own[t.ID]; ok {
				current.Status = ownStatus(t, c)
			} else if v := x.Observed(t.ID); condition.Serving(t) && (v == peers.Fails || v == peers.Ended || t.NodeID == x.Cluster.NodeID()) {
				current.Status = api.TaskStatus{State: t.Status.State, Err: condition.TextWithdrawn + "its node reports that it does not serve"}
				condition.Condition{Stop: condition.Draining}.Put(&current.Status)
			}
			now, was := condition.Of(&current), condition.Of(t)
			if current.Status.State != t.Status.State || now.Traffic() != was.Traffic() || now.Restarts.Count != was.Restarts.Count {
				current.Status.Timestamp = cmp.Or(current.Status.Timestamp, ptypes.MustTimestampProto(in.Now))
				in.Tasks[i] = &current
			}
		}
	}
}

// ownStatus returns the status that this node would report for one of its tasks.
func ownStatus(t *api.Task, c executor.Snapshot) api.TaskStatus {
	status := c.TaskStatus()
	if t.DesiredState >= api.TaskStateShutdown && status.State > api.TaskStateRunning {
		status.State, status.Err = api.TaskStateShutdown, "" // it was told to stop, so its end is no failure
	}
	return status
}
