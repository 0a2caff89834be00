// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/taskstate"
)

// The last failure is the task that missed the rollout's deadline, and not an earlier crash.
func TestRolledBackAtDeadline(t *testing.T) {
	const notReady = "not ready: its readiness probe gets HTTP 503"
	for name, c := range map[string]struct {
		state           api.TaskState
		record, deleted bool
		cause           string
	}{
		"stopped":          {api.TaskStateShutdown, true, false, notReady},
		"not yet stopped":  {api.TaskStateStarting, true, false, notReady},
		"deleted":          {api.TaskStateShutdown, true, true, notReady},
		"without a record": {api.TaskStateShutdown, false, false, "still starting after 6m25s"},
	} {
		w := newWorld()
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, Message: "update rolled back ", StartedAt: stamp(9), CompletedAt: stamp(5)}
		crash := w.task(api.TaskStateFailed, 8000, 7000)
		crash.DesiredState, crash.Status.Err = api.TaskStateShutdown, crashed
		w.task(api.TaskStateRunning, 6000, 6000)
		late := w.task(c.state, 400, 9)
		late.Meta.UpdatedAt, late.DesiredState = stamp(9), api.TaskStateShutdown
		late.Annotations.Labels[taskstate.LabelReason] = "still starting after 6m25s"
		if c.record {
			w.Records = []Record{{TaskID: late.ID, At: ago(10), Report: executor.Report{Gate: &healthcheck.Evidence{
				Readiness: true, ProbeSequence: []healthcheck.Run{{Result: "503", Count: 90}}, Last: &probe.Answer{Status: 503},
				Console: healthcheck.Tail([]string{"waiting for the cache"}),
			}}}}
		}
		if c.deleted {
			w.Tasks = w.Tasks[:2]
		}
		d := Of(w.Input)
		if p := d.LastFailure; d.Summary != "the last update was rolled back: "+c.cause || p == nil || p.TaskID != late.ID || c.record != (len(p.Console) == 1) {
			t.Errorf("%s: %q, %+v", name, d.Summary, p)
		}
	}
}
