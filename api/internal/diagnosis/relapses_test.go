// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/internal/model/condition"
)

// hung adds a task that has served, and was stopped for its health.
func (w *world) hung(created, ended int) *api.Task {
	t := w.servedTask(api.TaskStateFailed, created, ended)
	condition.Condition{Health: condition.Failing, Cause: condition.Unhealthy, Stop: condition.Ended}.Put(&t.Status)
	return t
}

// The times are those of a web application whose database holds a lock. No pass of the leader has seen its gaps.
func TestOutageLastsWhileNewTasksHang(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(w *world)
		outage  int // how many seconds ago it began, or 0
	}{
		"the first successor serves": {func(w *world) { w.hung(8000, 5); w.task(api.TaskStateRunning, 20, 14) }, 0},
		"the second one serves":      {func(w *world) { w.hung(8000, 32); w.hung(48, 4); w.task(api.TaskStateRunning, 20, 14) }, 48},
		"and the first still stops": {func(w *world) {
			w.hung(8000, 22)
			stopping := w.servedTask(api.TaskStateRunning, 38, 3)
			condition.Condition{Health: condition.Failing}.Put(&stopping.Status)
			w.task(api.TaskStateRunning, 10, 4)
		}, 38},
		"the third one starts": {func(w *world) { w.hung(8000, 42); w.hung(58, 14); w.hung(30, 1); w.task(api.TaskStateStarting, 2, 1) }, 58},
		"it has lasted longer": {func(w *world) { w.hung(8000, 50); w.hung(66, 22); w.task(api.TaskStateRunning, 38, 32) }, 0},
		"a rare freeze":        {func(w *world) { w.hung(8000, 590); w.hung(600, 4); w.task(api.TaskStateRunning, 20, 14) }, 0},
		"a crash came first": {func(w *world) {
			w.servedTask(api.TaskStateFailed, 8000, 48)
			w.hung(48, 4)
			w.task(api.TaskStateRunning, 20, 14)
		}, 0},
		"a fix was deployed": {func(w *world) {
			w.hung(8000, 32)
			w.hung(48, 4)
			w.Service.SpecVersion, w.container().Image = &api.Version{Index: 9}, "web:2"
			w.task(api.TaskStateRunning, 20, 14)
		}, 0},
		"an older task serves": {func(w *world) {
			w.task(api.TaskStateRunning, 9000, 8990)
			w.hung(76, 32)
			w.hung(48, 4)
			w.task(api.TaskStateRunning, 20, 14)
		}, 0},
		"another replica serves": {func(w *world) { w.hung(8000, 32); w.hung(48, 4); w.task(api.TaskStateRunning, 20, 14); w.second() }, 0},
	} {
		w := newWorld()
		w.Served = served.Record{First: ago(8000)}
		c.arrange(w)
		d := Of(w.Input)
		if c.outage == 0 && (d.State == satl.Down || !d.Serves()) || c.outage > 0 && (!d.OutageSince.Equal(ago(c.outage)) || d.Serves()) {
			t.Errorf("%s: %s, with an outage since %v", name, d.State, d.OutageSince)
		}
		if c.outage > 0 && d.Serving > 0 && (d.State != satl.Down || d.Problem.Kind != satl.ProbeFails) {
			t.Errorf("%s: %s, %+v", name, d.State, d.Problem)
		}
	}
}
