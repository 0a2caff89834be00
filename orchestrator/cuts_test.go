// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/datapath"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
)

// besideCut returns a service with a task on each of some nodes, the oldest first. Node n3 reaches neither n1 nor n2.
func besideCut(t *testing.T, replicas uint64, nodes ...string) View {
	v := View{Service: serviceOf(replicas), Nodes: upNodes("n1", "n2", "n3")}
	report, err := datapath.Encode([]datapath.Problem{{Nodes: []string{"n1", "n2"}}})
	if err != nil {
		t.Fatal(err)
	}
	v.Nodes["n3"].Description = &api.NodeDescription{Engine: &api.EngineDescription{Labels: map[string]string{datapath.Label: report}}}
	for i, node := range nodes {
		task := taskAt(uint64(i+1), node, api.TaskStateRunning, time.Duration(len(nodes)-i)*time.Hour)
		task.Networks = []*api.NetworkAttachment{{}}
		v.Tasks = append(v.Tasks, task)
	}
	return v
}

func TestScaleDownLeavesReachableTasks(t *testing.T) {
	for _, c := range []struct {
		replicas uint64
		nodes    []string
		removed  []uint64
	}{
		{2, []string{"n1", "n2", "n3"}, []uint64{2}},
		{1, []string{"n3", "n1", "n2"}, []uint64{1, 3}},
	} {
		got := surplusOf(besideCut(t, c.replicas, c.nodes...))
		if !slices.Equal(got, c.removed) {
			t.Errorf("tasks on %v, scaled to %d: removed %v, want %v", c.nodes, c.replicas, got, c.removed)
		}
	}
}

func TestScaleDownAwaitsRepair(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(View)
		removed int
	}{
		"one task stays for n3": {func(View) {}, 2},
		"the path works":        {func(v View) { v.Nodes["n3"].Description = nil }, 3},
		"the time is over":      {func(v View) { v.Service.Meta.UpdatedAt = timestamp(epoch.Add(-repairPatience)) }, 3},
		"n3 is drained":         {func(v View) { v.Nodes["n3"].Spec.Availability = api.NodeAvailabilityDrain }, 3},
		"scaled to 0":           {func(v View) { v.Service.Spec.GetReplicated().Replicas = 0 }, 4},
	} {
		v := besideCut(t, 1, "n1", "n2", "n3", "n3")
		v.Service.Meta.UpdatedAt = timestamp(epoch)
		c.change(v)
		s := snapshot.New(v, epoch)
		result := intent.Execute(s, planReplicas(s)...)
		changes, next := result.Changes, result.Next
		if waits := c.removed < 3; len(changes) != c.removed || next.IsZero() == waits {
			t.Errorf("%s: %d tasks are removed, want %d; the next look is at %v", name, len(changes), c.removed, next)
		}
	}
}

func TestRebalanceStrandsNoNode(t *testing.T) {
	for idle, moves := range map[string]int{"n2": 1, "n3": 0} {
		v := besideCut(t, 1, "n1")
		v.Service.Spec.Update = nil
		v.Balance = &view.Balance{Load: map[string]int{"n1": 5, "n2": 5, "n3": 5}}
		v.Balance.Load[idle] = 0
		if changes, _ := planWith(planMoves, v); len(changes) != moves {
			t.Errorf("%s is idle: %d moves, want %d", idle, len(changes), moves)
		}
	}
}
