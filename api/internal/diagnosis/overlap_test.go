// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
)

func TestFailureBesideOldTaskNamesStopFirst(t *testing.T) {
	for name, c := range map[string]struct {
		replicas uint64
		age      int // of the task that runs
		log      string
		named    bool
	}{
		"start-first":      {1, 600, "error: the database is locked", true},
		"syntax error":     {1, 600, "SyntaxError: expected ':'", false},
		"stop-first":       {1, 8, "", false},
		"several replicas": {2, 600, "", false},
	} {
		w := newWorld()
		w.Service.Spec.GetReplicated().Replicas = c.replicas
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, Message: "update rolled back ", CompletedAt: stamp(5)}
		w.task(api.TaskStateRunning, c.age, c.age)
		crash := w.task(api.TaskStateFailed, 20, 10)
		crash.DesiredState, crash.Status.Err = api.TaskStateShutdown, crashed
		w.Evidence[crash.ID] = healthcheck.Evidence{Console: healthcheck.Tail([]string{c.log})}
		if p := Of(w.Input).LastFailure; p == nil || strings.Contains(p.Advice, "--update-order stop-first web`") != c.named {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
