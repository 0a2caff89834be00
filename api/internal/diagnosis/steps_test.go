// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
)

func TestStep(t *testing.T) {
	for want, arrange := range map[string]func(w *world){
		"none": func(w *world) { w.task(api.TaskStateRunning, 70, 60) },
		"probe of web.2 (2) for 9s": func(w *world) {
			w.task(api.TaskStateStarting, 7, 6)
			w.task(api.TaskStateStarting, 10, 9).Slot = 2
		},
		"watch of web.1 (1) for 9s, 6s left": func(w *world) {
			w.rollOut()
			w.watches = map[string]orchestrator.Watch{w.task(api.TaskStateRunning, 12, 9).ID: {Since: ago(9), Until: ago(-6)}}
		},
		"restart of web.1 (1) for 2s, 2s left": func(w *world) { w.failed(crashed, 3) },
		"stop of web.1 (1) for 4s": func(w *world) {
			old := w.rollOut()
			old.DesiredState = api.TaskStateShutdown
			taskstate.Update(old, func(s *taskstate.State) { s.Stop.OrderedAt = ago(4) })
			w.task(api.TaskStateReady, 5, 5).DesiredState = api.TaskStateReady
		},
		"room of web.1 (1) for 3s":  func(w *world) { w.rollOut(); lackRoom(w.task(api.TaskStatePending, 3, 0)) },
		"node of web.1 (1) for 50s": func(w *world) { w.constrain("node.labels.disk==ssd") },
		"run of web.0 (1) for 5s":   func(w *world) { w.job(); w.task(api.TaskStateRunning, 6, 5) },
	} {
		w := newWorld()
		w.Selected = true
		arrange(w)
		got := "none"
		if s := Of(w.Input).Step; s != nil {
			if got = fmt.Sprintf("%s of %s (%d) for %v", s.Kind, s.Task, s.Tasks, now.Sub(s.Since)); !s.Until.IsZero() {
				got += fmt.Sprintf(", %v left", s.Until.Sub(now))
			}
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestRoomThatAnOldTaskLeavesIsNoProblem(t *testing.T) {
	for _, stopping := range []bool{false, true} {
		w := newWorld()
		if old := w.rollOut(); stopping {
			old.DesiredState = api.TaskStateShutdown
		}
		lackRoom(w.task(api.TaskStatePending, 20, 20))
		if d := Of(w.Input); d.State != satl.Updating || d.Problem != nil {
			t.Errorf("stopping %t: %s: %s", stopping, d.State, d.Summary)
		}
		w.Service.Spec.Update = &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST}
		if d := Of(w.Input); !strings.Contains(d.Summary, "no node has room") {
			t.Errorf("stopping %t, with a chosen order: %s", stopping, d.Summary)
		}
	}
}

func TestExcusedCrashIsNoFailure(t *testing.T) {
	w := newWorld()
	w.Selected, w.Needs = true, []string{"db"}
	old := w.task(api.TaskStateFailed, 3, 0)
	old.Status.Err = crashed
	if d := Of(w.Input); d.State != satl.Updating || !d.LastFailure.Tentative {
		t.Errorf("before the leader's verdict: %s, %+v", d.State, d.LastFailure)
	}
	if d := w.after(verdictLimit); d.State != satl.Down || d.LastFailure.Tentative {
		t.Errorf("without a verdict: %s, %+v", d.State, d.LastFailure)
	}
	old.DesiredState = api.TaskStateShutdown
	taskstate.Update(old, func(s *taskstate.State) { s.Restart.ExcusedBy = "db" })
	w.task(api.TaskStateStarting, -1, -1)
	if d := Of(w.Input); d.State != satl.Updating || !d.LastFailure.Tentative || !strings.Contains(d.LastFailure.Cause, "not counted, because db") {
		t.Errorf("after the verdict: %s, %+v", d.State, d.LastFailure)
	}
}

func TestProbeThatTheImageLacks(t *testing.T) {
	for _, lacks := range []bool{false, true} {
		w := newWorld()
		w.Service.Spec.Task.GetContainer().Labels = map[string]string{"satl.health.inherit": "auto"}
		condition.Condition{Unprobed: lacks}.Put(&w.task(api.TaskStateRunning, 3, 2).Status)
		if got := Of(w.Input).Probed; got == lacks {
			t.Errorf("image lacks a probe: %t; Probed: %t", lacks, got)
		}
	}
}
