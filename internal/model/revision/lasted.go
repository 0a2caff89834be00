// SPDX-License-Identifier: BSD-2-Clause

package revision

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
)

// Lasted reports whether a task with the command of a template has run for longer than facts.BriefRun. That
// is only recorded for services that may complete. Unlike a mark on their tasks, it outlasts a stop.
func (h History) Lasted(template *api.TaskSpec) bool {
	return slices.ContainsFunc(h, func(r Revision) bool { return r.Lasted && SameCommand(&r.Spec.Task, template) })
}

// WithLasted returns the history in which the revisions with the command of a template have lasted.
func (h History) WithLasted(template *api.TaskSpec) History {
	h = slices.Clone(h)
	for i := range h {
		if r := &h[i]; !r.Lasted && SameCommand(&r.Spec.Task, template) {
			r.Lasted, r.saved = true, false
		}
	}
	return h
}

// SameCommand reports whether two templates have the same entrypoint and command.
func SameCommand(a, b *api.TaskSpec) bool {
	x, y := a.GetContainer(), b.GetContainer()
	return x != nil && y != nil && slices.Equal(x.Command, y.Command) && slices.Equal(x.Args, y.Args)
}
