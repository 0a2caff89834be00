// SPDX-License-Identifier: BSD-2-Clause

// Package liveness has what the leader knows about silent nodes: which ones do not answer right now, and
// which tasks it keeps although their nodes are Down.
package liveness

import "github.com/moby/swarmkit/v2/api"

// LabelAbsent is set on an absent task.
const LabelAbsent = "satl.absent"

// Absent reports whether a task has given up its slot because its node went Down, but was not told to
// stop. It may still serve, and is no replica until it gets its slot back.
func Absent(t *api.Task) bool {
	return t.DesiredState <= api.TaskStateRunning && t.Annotations.Labels[LabelAbsent] != ""
}
