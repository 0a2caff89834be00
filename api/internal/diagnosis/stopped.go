// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
)

// viewOf returns a service with its tasks as they count for its status. A stopped service has none. After its start, the
// tasks that it has kept count as new ones, although they have never left the state RUNNING.
func viewOf(tx store.ReadTx, svc *api.Service, nodes map[string]*api.Node) objects.ServiceView {
	view := objects.ServiceView{Service: svc, Nodes: nodes}
	for _, t := range storepeek.TasksOf(tx, svc.ID) {
		suspended := taskstate.Suspended(t.Annotations.Labels)
		switch {
		case suspended && len(taskstate.Of(t).Awaits) > 0 && !facts.Stopped(&svc.Spec):
			t = asNew(t, api.TaskStateReady)
			t.DesiredState = api.TaskStateReady
		case suspended:
			continue
		case t.Status.State <= api.TaskStateRunning && condition.Of(t).Suspended:
			t = asNew(t, api.TaskStateStarting)
		}
		view.Tasks = append(view.Tasks, t)
	}
	return view
}

// asNew returns a copy of a kept task that looks as if it had been created for the start of its service.
func asNew(t *api.Task, state api.TaskState) *api.Task {
	c, t := condition.Of(t), t.Copy()
	t.Meta.CreatedAt, t.Status.State, t.Status.Err = t.Meta.UpdatedAt, state, ""
	if c.Holds&condition.Stopped != 0 { // its status is still that of the stop
		c = condition.Condition{Health: condition.Pending}
		t.Status.Timestamp, t.Status.AppliedAt = t.Meta.UpdatedAt, t.Meta.UpdatedAt
	}
	c.Put(&t.Status)
	return t
}
