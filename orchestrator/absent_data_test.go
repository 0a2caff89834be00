// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// The allocator holds a successor back only while the old task is absent or stopping.
func TestReturningTaskKeepsItsDataToItself(t *testing.T) {
	for desired, removed := range map[api.TaskState]bool{api.TaskStateRunning: true, api.TaskStateReady: false} {
		v := View{Service: serviceOf(1), Nodes: upNodes("n1")}
		v.Service.Spec.Update = &api.UpdateConfig{Order: api.UpdateConfig_STOP_FIRST}
		v.Service.Spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
		old, next := taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(1, "", api.TaskStateNew, time.Minute)
		old.Spec, old.SpecVersion = *v.Service.Spec.Task.Copy(), nil
		taskstate.Update(old, func(state *taskstate.State) { state.Absent = true })
		v.Service.Spec.Task.ForceUpdate++
		next.ID, next.Spec, next.DesiredState = "next", v.Service.Spec.Task, desired
		v.Tasks = []*api.Task{old, next}

		changes, _ := planWith(planAbsences, v)
		if len(changes) != 1 || slices.ContainsFunc(changes[0].Update, toldToStop) != removed {
			t.Errorf("successor in desired state %v: %v, want its removal: %t", desired, changes, removed)
		}
	}
}
