// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// BenchmarkPlan plans a service of 1,000 replicas: as created, after an update, and with one about to replace its first task.
func BenchmarkPlan(b *testing.B) {
	const replicas = 1000
	created := func() View {
		v := View{Service: serviceOf(replicas), Nodes: upNodes("n1")}
		for slot := range uint64(replicas) {
			v.Tasks = append(v.Tasks, taskAt(slot+1, "n1", api.TaskStateRunning, time.Hour))
		}
		return v
	}
	updated := func() View {
		v := created()
		for _, t := range v.Tasks[:replicas] {
			setLabel(t, taskstate.LabelRollout, "an earlier rollout")
			setLabel(t, taskstate.LabelProven, formatTime(epoch.Add(-time.Hour)))
			old := stop(taskAt(t.Slot, "n1", api.TaskStateShutdown, 2*time.Hour), epoch.Add(-time.Hour))
			old.ID += "-old"
			setLabel(old, taskstate.LabelRollout, "the rollout before that")
			setLabel(old, taskstate.LabelProven, formatTime(epoch.Add(-2*time.Hour)))
			v.Tasks = append(v.Tasks, old)
		}
		return v
	}
	updating := updated()
	updating.Service.Spec.Task.GetContainer().Image, updating.Service.SpecVersion.Index = "v2", 8
	updating.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, Message: "update in progress", StartedAt: timestamp(epoch)}
	for _, c := range []struct {
		name    string
		view    View
		changes int
	}{{"created", created(), 0}, {"updated", updated(), 0}, {"updating", updating, 1}} {
		b.Run(c.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if changes := Plan(c.view, epoch).Changes; len(changes) != c.changes {
					b.Fatalf("%d changes, want %d", len(changes), c.changes)
				}
			}
		})
	}
}
