// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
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
	if target := taskstate.Of(t).Rebalance.NodeID; target != "" { // the data overrules the rebalancing
		p := t.Spec.Placement.Copy()
		p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == nodeConstraint(target) })
		t.Spec.Placement = p
	}
	bindToNode(t, nodeID)
	taskstate.Update(t, func(state *taskstate.State) {
		state.Volume.Name, state.Volume.NodeID, state.Volume.Hostname = name, nodeID, host
	})
}

// waitsForVolume reports whether a task cannot get a node yet, because of its volumes.
func (states taskStates) waitsForVolume(t *api.Task) bool {
	return unallocated(t) && states.stateOf(t).Volume.Name != ""
}

// unallocated reports whether the allocator holds a task back, and has said why.
func unallocated(t *api.Task) bool { return t.Status.State == api.TaskStateNew && t.Status.Err != "" }

// VolumeWait returns the volume or directory that keeps a task from getting a node, and why. Both are "" if
// none does.
func VolumeWait(t *api.Task) (name, reason string) {
	if t.Status.Err == "" {
		return "", ""
	}
	volume := taskstate.Of(t).Volume
	if unallocated(t) && volume.Name != "" {
		return volume.Name, t.Status.Err
	}
	if t.Status.State != api.TaskStatePending || volume.NodeID == "" {
		return "", ""
	}
	reason = fmt.Sprintf("%s is on node %s, which cannot take the task: %s", DataName(volume.Name), volume.Hostname, t.Status.Err)
	if !lacksRoom(t) {
		return volume.Name, reason
	}
	reason += "; make room there"
	if !path.IsAbs(volume.Name) {
		reason += fmt.Sprintf(", or run `satl volume move %s NODE`", volume.Name)
	}
	return volume.Name, reason
}

// ErrorOf returns a task's error for users. The scheduler's own text does not know about volumes
// and linux(4).
func ErrorOf(t *api.Task) string {
	if _, reason := VolumeWait(t); reason != "" {
		return reason
	}
	state := taskstate.Of(t)
	return cmp.Or(nodeError(t, &state), platformWait(t), t.Status.Err, drainError(t, &state))
}

// volumeBusy reports whether a task that is stopping may still use the data of its successor t.
// The successor then waits without a limit: two tasks could destroy the data.
func volumeBusy(t, stopping *api.Task) bool {
	return (t.NodeID == "" || t.NodeID == stopping.NodeID) && traits.OfTask(t).Pinned()
}

// awaitsFirstNode reports whether the scheduler has yet to choose the node on which a task creates its data.
func awaitsFirstNode(t *api.Task) bool {
	unbound := t.NodeID == "" && taskstate.Of(t).Volume.NodeID == ""
	return t.Status.State == api.TaskStatePending && unbound && traits.OfTask(t).Pinned()
}

// mayCreateVolume reports whether a task is starting on a node that had none of its volumes.
func mayCreateVolume(t *api.Task) bool {
	starting := occupies(t) && t.Status.State < api.TaskStateRunning
	return starting && len(traits.OfTask(t).Volumes()) > 0 && taskstate.Of(t).Volume.NodeID == ""
}

// afterOthers is the time at which a task starts that waits without a limit.
var afterOthers = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)
