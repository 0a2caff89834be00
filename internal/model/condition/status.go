// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"encoding/json"
	"reflect"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// A status has no field for a condition, so it travels in AppliedBy, which no client sees. The leaders
// of earlier releases overwrite that field with each status. So a condition is never older than its status.

// Of returns the condition of a task according to its status.
func Of(t *api.Task) Condition {
	switch s := t.Status.AppliedBy; {
	case s == "{}": // as for most tasks
		return Condition{}
	case In(&t.Status):
		var c Condition // it escapes to the heap, which the other cases avoid
		if json.Unmarshal([]byte(s), &c) == nil {
			return c
		}
	}
	return fromText(&t.Status)
}

// In reports whether a status has a condition. Those of earlier releases have only text.
func In(s *api.TaskStatus) bool { return strings.HasPrefix(s.AppliedBy, "{") }

// Put adds the condition to a status.
func (c Condition) Put(s *api.TaskStatus) {
	data, _ := json.Marshal(c) // it fails only for a year after 9999, and the text then counts
	s.AppliedBy = string(data)
}

// Same reports whether two statuses of a task say the same, even if only one has a condition.
func Same(a, b api.TaskStatus) bool {
	for _, s := range []*api.TaskStatus{&a, &b} {
		if s.Timestamp, s.AppliedAt = nil, nil; !In(s) {
			fromText(s).Put(s)
		}
	}
	return reflect.DeepEqual(a, b)
}

// Serving reports whether a task gets traffic according to its status.
func Serving(t *api.Task) bool {
	return t.Status.State == api.TaskStateRunning && Of(t).Traffic() == Serves
}

// Held reports whether a client has stopped the container of a task, which waits for its start.
func Held(t *api.Task) bool {
	return t.Status.State <= api.TaskStateRunning && Of(t).Holds&Stopped != 0
}

// Rests reports whether a task is suspended, its node knows that, and its container has stopped.
func Rests(t *api.Task) bool {
	if !taskstate.Suspended(t.Annotations.Labels) || !Held(t) {
		return false
	}
	return Of(t).Suspended && Of(t).Stop == Live
}
