// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/swarmspec"
)

// VolumeMounts returns the mounts of a task that need data on its node.
func VolumeMounts(spec *api.TaskSpec) []api.Mount { return swarmspec.VolumeMounts(spec) }

// DataName returns the name of a task's volume or directory for messages: "volume data" or "directory /srv/data".
func DataName(name string) string {
	if path.IsAbs(name) {
		return "directory " + name
	}
	return "volume " + name
}

// BindToVolume makes a new task run on the node that has its volume.
func BindToVolume(t *api.Task, name, nodeID, host string) {
	taskstate.Update(t, func(state *taskstate.State) {
		if target := state.Rebalance.NodeID; target != "" { // the data overrules the rebalancing
			p := t.Spec.Placement.Copy()
			p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == specs.NodeConstraint(target) })
			t.Spec.Placement = p
		}
		specs.BindToNode(t, state, nodeID)
		state.Volume.Name, state.Volume.NodeID, state.Volume.Hostname = name, nodeID, host
	})
}

// VolumeWait returns the volume or directory that keeps a task from getting a node, and why. Both are "" if
// none does.
func VolumeWait(t *api.Task) (name, reason string) {
	if t.Status.Err == "" {
		return "", ""
	}
	volume := taskstate.Of(t).Volume
	if t.Status.State == api.TaskStateNew && volume.Name != "" {
		return volume.Name, t.Status.Err
	}
	if t.Status.State != api.TaskStatePending || volume.NodeID == "" {
		return "", ""
	}
	reason = fmt.Sprintf("%s is on node %s, which cannot take the task: %s", DataName(volume.Name), volume.Hostname, t.Status.Err)
	if !task.LacksRoom(t) {
		return volume.Name, reason
	}
	reason += "; make room there"
	if !path.IsAbs(volume.Name) {
		reason += fmt.Sprintf(", or run `satl volume move %s NODE`", volume.Name)
	}
	return volume.Name, reason
}
