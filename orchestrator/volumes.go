// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"satld/swarmspec"

	"github.com/moby/swarmkit/v2/api"
)

// Labels that the allocator sets on tasks with data.
const (
	// LabelVolume names the volume that decides where a task runs, or that it waits for. For a bind
	// mount it has the path of the directory.
	LabelVolume = "satl.volume"
	// LabelVolumeNode is the ID of the node that has the volume. A constraint binds the task to it.
	LabelVolumeNode = "satl.volume.node"
	// LabelVolumeHost is that node's name.
	LabelVolumeHost = "satl.volume.host"
	// LabelVolumeLost is set on a task that must be replaced, because its volume moves or is on
	// another node. It has the reason. That costs nothing of the restart budget.
	LabelVolumeLost = "satl.volume.lost"

	// labelSpecVersion has the SpecVersion of a task after bindToNode, takeBudget or restart.
	labelSpecVersion = "satl.spec.version"
)

// VolumeMounts returns the mounts of a task that need data on its node.
func VolumeMounts(spec *api.TaskSpec) []api.Mount { return swarmspec.VolumeMounts(spec) }

// DataName returns a value of LabelVolume for messages: "volume data" or "directory /srv/data".
func DataName(name string) string {
	if path.IsAbs(name) {
		return "directory " + name
	}
	return "volume " + name
}

// BindToVolume makes a new task run on the node that has its volume.
func BindToVolume(t *api.Task, name, nodeID, host string) {
	if target := label(t, labelMovedTo); target != "" { // the data overrules the rebalancing
		p := t.Spec.Placement.Copy()
		p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == nodeConstraint(target) })
		t.Spec.Placement = p
	}
	bindToNode(t, nodeID)
	setLabel(t, LabelVolume, name)
	setLabel(t, LabelVolumeNode, nodeID)
	setLabel(t, LabelVolumeHost, host)
}

// bindToNode makes the scheduler give a task a certain node. The scheduler looks at the constraints
// of only one task among all with the same SpecVersion, so the task must not have one.
func bindToNode(t *api.Task, nodeID string) {
	p := cmp.Or(t.Spec.Placement.Copy(), &api.Placement{}) // the spec is shared with the service
	p.Constraints = append(p.Constraints, nodeConstraint(nodeID))
	t.Spec.Placement = p
	if t.SpecVersion != nil {
		setLabel(t, labelSpecVersion, strconv.FormatUint(t.SpecVersion.Index, 10))
		t.SpecVersion = nil
	}
}

// boundNode returns the node that bindToNode has given a task, or "".
func boundNode(t *api.Task) string { return cmp.Or(label(t, LabelVolumeNode), label(t, labelMovedTo)) }

// SpecVersion returns the version of the service's spec that a task was made from, or nil.
func SpecVersion(t *api.Task) *api.Version {
	if text := label(t, labelSpecVersion); text != "" {
		if index, err := strconv.ParseUint(text, 10, 64); err == nil {
			return &api.Version{Index: index}
		}
	}
	return t.SpecVersion
}

func nodeConstraint(nodeID string) string { return "node.id==" + nodeID }

// SpecOf returns the spec that a task was made from, without what BindToVolume, PlaceImage and a move add.
func SpecOf(t *api.Task) *api.TaskSpec {
	bound := boundNode(t)
	platforms, placed := t.Annotations.Labels[labelPlatforms]
	if bound == "" && !placed || t.Spec.Placement == nil {
		return &t.Spec
	}
	spec := t.Spec.Copy()
	p := spec.Placement
	if placed {
		p.Platforms = parsePlatforms(platforms)
	}
	added := func(c string) bool {
		return bound != "" && c == nodeConstraint(bound) || placed && isOwn(c)
	}
	if p.Constraints = slices.DeleteFunc(p.Constraints, added); len(p.Constraints) == 0 {
		p.Constraints = nil // as in the service's spec, which this is compared with
	}
	return spec
}

// waitsForVolume reports whether a task cannot get a node yet, because of its volumes.
func waitsForVolume(t *api.Task) bool {
	return t.Status.State == api.TaskStateNew && t.Status.Err != "" && label(t, LabelVolume) != ""
}

// VolumeWait returns the volume or directory that keeps a task from getting a node, and why. Both are "" if
// none does.
func VolumeWait(t *api.Task) (name, reason string) {
	name = label(t, LabelVolume)
	switch {
	case waitsForVolume(t):
		return name, t.Status.Err
	case t.Status.State == api.TaskStatePending && t.Status.Err != "" && label(t, LabelVolumeNode) != "":
		reason = fmt.Sprintf("%s is on node %s, which cannot take the task: %s; make room there", DataName(name), label(t, LabelVolumeHost), t.Status.Err)
		if !path.IsAbs(name) {
			reason += fmt.Sprintf(", or run `satl volume move %s NODE`", name)
		}
		return name, reason
	}
	return "", ""
}

// ErrorOf returns a task's error for users. The scheduler's own text does not know about volumes
// and linux(4).
func ErrorOf(t *api.Task) string {
	if _, reason := VolumeWait(t); reason != "" {
		return reason
	}
	return cmp.Or(nodeError(t), platformWait(t), t.Status.Err, drainError(t))
}

// volumeBusy reports whether a task that is stopping may still use the data of its successor t.
// The successor then waits without a limit: two tasks could destroy the data.
func volumeBusy(t, stopping *api.Task) bool {
	return (t.NodeID == "" || t.NodeID == stopping.NodeID) && swarmspec.HasData(t)
}

// afterOthers is the time at which a task starts that waits without a limit.
var afterOthers = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)
