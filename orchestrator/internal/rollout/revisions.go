// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/store/records"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// CarryReplicaID gives the service's next spec the ID that belongs to its data. back says that it is a rollback.
func CarryReplicaID(s *snapshot.Snapshot, next *api.ServiceSpec, back bool) {
	id := revision.ReplicaAfter(s.Tx, s.Service, next)
	if present := replica.In(s.Service.Spec.Annotations.Labels); back && present != "" {
		id = cmp.Or(replicaInUse(s.View.Tasks), present)
	}
	next.Annotations.Labels = id.Put(next.Annotations.Labels)
}

// replicaInUse returns the ID of the data that clients have seen last, or "" if no task tells. It differs from the
// spec's only while a renewal has not taken effect, as when its first task fails.
func replicaInUse(tasks []*api.Task) (id replica.ID) {
	for _, t := range slices.SortedFunc(slices.Values(tasks), records.OldestFirst) {
		if replica.Of(t) == "" || !task.Served(t) {
			continue
		}
		id = replica.Of(t).First()
		if !task.ToldToStop(t) && snapshot.ReportedRole(t) >= snapshot.Withdrawn {
			break // it outlasts a successor that has started beside it
		}
	}
	return id
}
