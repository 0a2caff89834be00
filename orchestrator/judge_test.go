// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"pgregory.net/rapid"

	"satld/internal/model/condition"
	"satld/internal/model/preset"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

// TestAgreesOnAnyState lets the reference judge plans for states that simulations rarely reach.
func TestAgreesOnAnyState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		sometimes := func(n int) bool { return rapid.IntRange(0, n).Draw(t, "sometimes") == n }
		spec := &v.Service.Spec
		spec.Annotations.Labels = map[string]string{}
		for _, change := range []func(*api.ServiceSpec){
			labels(preset.Label, preset.Production), labels(swarmspec.LabelCanaries, "1"), labels(LabelRebalance, "true"), labels(LabelParallelism, "1"),
			withVolume, withSharedVolume, withMembers, withNodePort, withPresetOrder, constrained("node.id!=n1"),
		} {
			if sometimes(5) {
				change(spec)
			}
		}
		v.Vacating, v.Unreachable = map[string]bool{"n3": sometimes(1)}, map[string]bool{}
		if sometimes(3) {
			v.Nodes["n3"].Spec.Annotations.Labels = map[string]string{LabelDrainDeadline: "0s"}
		}
		if sometimes(3) {
			v.Nodes["n1"].Meta.UpdatedAt = timestamp(epoch)
		}
		conditions := []condition.Condition{{}, {}, {}, {Health: condition.Failing}, {Health: condition.Replaceable}, {Health: condition.Failing, Stalled: true}, {Unconfirmed: true}, {Holds: condition.Stopped}}
		for _, x := range v.Tasks {
			image := imageOf(x)
			x.Spec, x.ServiceAnnotations = *spec.Task.Copy(), spec.Annotations
			x.Spec.GetContainer().Image = image
			if sometimes(1) {
				x.Status.State, x.DesiredState, x.NodeID = api.TaskStateRunning, api.TaskStateRunning, cmp.Or(x.NodeID, "n1")
			}
			if spec.Endpoint != nil {
				x.Endpoint = &api.Endpoint{Spec: spec.Endpoint, Ports: spec.Endpoint.Ports}
			}
			rapid.SampledFrom(conditions).Draw(t, "condition").Put(&x.Status)
			v.Unreachable[x.ID] = sometimes(8)
			other := rapid.SampledFrom(v.Tasks).Draw(t, "other")
			taskstate.Update(x, func(state *taskstate.State) {
				state.Absent, state.Placement.InPlace = sometimes(8), sometimes(8)
				switch {
				case other == x || spec.GetReplicated() == nil:
				case sometimes(5):
					state.Drain.StandsInFor, x.Slot = other.ID, other.Slot
				case sometimes(8):
					state.Rebalance.Replaces, x.Slot = other.ID, other.Slot
				}
				if sometimes(8) {
					state.Rollout.Canary = taskstate.Canary(rapid.SampledFrom([]string{"none", "equal"}).Draw(t, "canary"))
				}
				if sometimes(2) && x.NodeID == "n3" {
					state.Drain.Since = epoch.Add(-time.Duration(rapid.IntRange(0, 400).Draw(t, "drained")) * time.Second)
				}
				if sometimes(20) {
					state.Volume.LostReason = "lost"
				}
				if x.Status.State == api.TaskStatePending {
					state.Placement.Refusals, x.Status.Err = rapid.SampledFrom([]taskstate.Refusals{taskstate.PortInUse, taskstate.NodeLimitReached, taskstate.NoResources}).Draw(t, "refusal"), "no suitable node"
				}
			})
		}
		if specs.Rebalances(v.Service) {
			v.Balance = view.BalanceOf(slices.Values(v.Tasks))
		}
		for range maxRounds {
			for _, x := range v.Tasks {
				MayReplace(v, x.ID, epoch)
			}
			changes, _ := Plan(v, epoch)
			if len(changes) == 0 {
				return
			}
			for _, c := range changes {
				v = applied(v, c)
			}
		}
	})
}
