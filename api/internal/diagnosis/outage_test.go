// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/served"
	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// patientWorld returns a service that may take 15 minutes to start, and has lost its last serving task so many seconds ago.
func patientWorld(lost int) *world {
	w := newWorld()
	w.Service.Spec.Task.GetContainer().Labels["satl.health.start-limit"] = "15m"
	w.Served = served.Record{First: ago(8000), Lost: ago(lost)}
	return w
}

// servedTask adds a task that has ended after it had passed its probe.
func (w *world) servedTask(state api.TaskState, created, changed int) *api.Task {
	t := w.task(state, created, changed)
	t.DesiredState = api.TaskStateShutdown
	condition.Condition{Stop: condition.Ended}.Put(&t.Status)
	return t
}

func TestDownAfterAMinuteWhateverItWaitsFor(t *testing.T) {
	const starts = "no task serves yet: the new one is still starting"
	for name, c := range map[string]struct {
		arrange func(w *world)
		cause   string
	}{
		"a failing probe": {func(w *world) { w.Evidence[w.task(api.TaskStateStarting, 50, 50).ID] = refused() }, "nothing listens on 8080"},
		"a first result":  {func(w *world) { w.task(api.TaskStateStarting, 50, 50) }, starts},
		"an image":        {func(w *world) { w.task(api.TaskStatePreparing, 50, 50) }, "still being prepared, which includes getting image web:1"},
		"a task":          {func(w *world) { w.Service.Meta.UpdatedAt = stamp(1) }, "no task serves yet"},
		"a rollback": {func(w *world) {
			w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_STARTED, StartedAt: stamp(2)}
			bad := w.task(api.TaskStateFailed, 50, 3)
			bad.DesiredState = api.TaskStateShutdown
			condition.Condition{Health: condition.Pending, Cause: condition.Unhealthy}.Put(&bad.Status)
			w.task(api.TaskStateStarting, 2, 1)
		}, starts},
		"a stop": {func(w *world) {
			w.task(api.TaskStateRunning, 9000, 50).DesiredState = api.TaskStateShutdown
			w.task(api.TaskStateReady, 50, 50).DesiredState = api.TaskStateReady
		}, "no task serves yet: the old one is still stopping"},
	} {
		t.Run(name, func(t *testing.T) {
			w := patientWorld(59)
			c.arrange(w)
			if d := Of(w.Input); d.State != satl.Updating {
				t.Errorf("after 59 s: %s, %s", d.State, d.Summary)
			}
			w.Now = now.Add(time.Second)
			if d := Of(w.Input); d.State != satl.Down || !d.Since.Equal(ago(59)) || d.Summary != c.cause || !d.Problem.Tentative {
				t.Errorf("after a minute: %s since %v, %s", d.State, d.Since, d.Summary)
			}
		})
	}
}

func TestNoOutage(t *testing.T) {
	for name, arrange := range map[string]func(w *world){
		"a slow first start": func(w *world) { w.Served = served.Record{}; w.task(api.TaskStateStarting, 600, 600) },
		"another one serves": func(w *world) { w.second(); w.task(api.TaskStateStarting, 600, 600) },
		"scaled to 0":        func(w *world) { w.Service.Spec.GetReplicated().Replicas = 0 },
		"a job":              func(w *world) { w.job(); w.task(api.TaskStatePreparing, 300, 300) },
		"a completed one-shot": func(w *world) {
			w.Service.Spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone}
			w.Service.Spec.Task.GetContainer().Labels = nil
			w.task(api.TaskStateCompleted, 700, 600)
		},
		"a first task that opens its port late": func(w *world) {
			w.Served.First = ago(605)
			ports := &condition.Ports{Since: ago(600), Closed: []condition.ClosedPort{{Proto: "tcp", Published: 80, Target: 80}}}
			condition.Condition{Ports: ports}.Put(&w.task(api.TaskStateRunning, 610, 600).Status)
		},
	} {
		w := patientWorld(600)
		arrange(w)
		if d := Of(w.Input); d.State.Broken() || !d.OutageSince.IsZero() {
			t.Errorf("%s: %s, %s; outage since %v", name, d.State, d.Summary, d.OutageSince)
		}
	}
}

func TestOutageOfTaskThatNoPassSawServe(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(old, next *api.Task)
		outage  bool
	}{
		"it has ended":   {func(_, _ *api.Task) {}, true},
		"it still stops": {func(old, _ *api.Task) { old.Status.State = api.TaskStateRunning }, true},
		"it never passed": {func(old, _ *api.Task) {
			condition.Condition{Health: condition.Pending, Stop: condition.Ended}.Put(&old.Status)
		}, false},
		"it never ran":                {func(old, _ *api.Task) { condition.Condition{}.Put(&old.Status) }, false},
		"the user stopped and starts": {func(_, next *api.Task) { next.Meta.CreatedAt = stamp(2) }, false},
	} {
		w := patientWorld(0)
		w.Served = served.Record{}
		old, next := w.servedTask(api.TaskStateShutdown, 6, 3), w.task(api.TaskStateStarting, 5, 2)
		old.Annotations.Labels[taskstate.LabelStopped] = ago(4).Format(time.RFC3339)
		c.arrange(old, next)
		if d := Of(w.Input); d.OutageSince.Equal(ago(4)) != c.outage || d.OutageSince.IsZero() == c.outage {
			t.Errorf("%s: outage since %v", name, d.OutageSince)
		}
	}
}

func TestStopWithItsMachine(t *testing.T) {
	w := patientWorld(5)
	w.Nodes["n1"].Description.Engine = &api.EngineDescription{Labels: map[string]string{swarmspec.ShutdownLabel: "true"}}
	condition.Condition{Stop: condition.Draining}.Put(&w.task(api.TaskStateRunning, 9000, 5).Status)
	if d := Of(w.Input); d.Summary != "its task stops, because node n1 is shutting down" || d.Problem.Kind != satl.Placement || d.Problem.Tentative {
		t.Errorf("%s: %+v", d.State, d.Problem)
	}
}

func TestStartOfOutage(t *testing.T) {
	for name, c := range map[string]struct {
		arrange func(w *world)
		want    int
	}{
		"the order to stop, before it is recorded": {func(w *world) {
			w.Served.Lost = time.Time{}
			w.servedTask(api.TaskStateShutdown, 9000, 1).Annotations.Labels[taskstate.LabelStopped] = ago(4).Format(time.RFC3339)
		}, 4},
		"not the end of an older task":    {func(w *world) { w.Served.Lost = time.Time{}; w.servedTask(api.TaskStateShutdown, 9000, 5000) }, 0},
		"the successor of a deleted task": {func(w *world) { w.Served.Lost = time.Time{} }, 1},
		"a run between two passes":        {func(w *world) { w.servedTask(api.TaskStateFailed, 80, 20) }, 20},
		"not a brief run that failed":     {func(w *world) { w.Served.Lost = ago(50); w.servedTask(api.TaskStateFailed, 22, 20) }, 50},
		"a worker that rests": {func(w *world) {
			w.Service.Spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnAny, Delay: gogotypes.DurationProto(time.Hour)}
			w.task(api.TaskStateCompleted, 700, 600)
		}, 0},
	} {
		w := patientWorld(600)
		c.arrange(w)
		w.task(api.TaskStateReady, 1, 1)
		if d := Of(w.Input); !d.OutageSince.Equal(ago(c.want)) || d.State.Broken() {
			t.Errorf("%s: %s, outage for %v", name, d.State, now.Sub(d.OutageSince))
		}
	}
}

func TestOutageOfAnUpdateNamesTheRollback(t *testing.T) {
	for state, want := range map[api.UpdateStatus_UpdateState]bool{api.UpdateStatus_UPDATING: true, api.UpdateStatus_ROLLBACK_STARTED: false} {
		w := patientWorld(70)
		w.Service.UpdateStatus = &api.UpdateStatus{State: state, StartedAt: stamp(70)}
		w.Evidence[w.task(api.TaskStateStarting, 50, 50).ID] = refused()
		if advice := Of(w.Input).Problem.Advice; strings.Contains(advice, "satl service rollback") != want {
			t.Errorf("%v: %s", state, advice)
		}
	}
}
