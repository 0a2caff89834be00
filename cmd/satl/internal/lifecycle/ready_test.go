// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/depends"
)

func TestDependencyWatch(t *testing.T) {
	task := func(id string, state swarm.TaskState, err string) swarm.Task {
		return swarm.Task{ID: id, DesiredState: swarm.TaskStateRunning, Status: swarm.TaskStatus{State: state, Err: err}}
	}
	starting, running := task("a", swarm.TaskStateStarting, ""), task("a", swarm.TaskStateRunning, "")
	crashed, complete := task("a", swarm.TaskStateFailed, "exit 3"), task("a", swarm.TaskStateComplete, "")
	next := task("b", swarm.TaskStateReady, "")
	for name, c := range map[string]struct {
		condition    depends.Condition
		looks        [][]swarm.Task
		ready, fails bool
	}{
		"started needs no probe": {depends.Started, [][]swarm.Task{nil, {starting}}, true, false},
		"started and crashed":    {depends.Started, [][]swarm.Task{{crashed}}, true, false},
		"healthy":                {depends.Healthy, [][]swarm.Task{{starting}, {running}}, true, false},
		"unhealthy":              {depends.Healthy, [][]swarm.Task{{task("a", swarm.TaskStateRunning, "unhealthy")}}, false, true},
		"crashes":                {depends.Healthy, [][]swarm.Task{{starting}, {crashed, next}}, false, true},
		"has crashed before":     {depends.Healthy, [][]swarm.Task{{crashed}, {crashed, next}}, false, false},
		"completes":              {depends.Completed, [][]swarm.Task{{running}, {complete}}, true, false},
		"tries again":            {depends.Completed, [][]swarm.Task{{running}, {crashed, next}}, false, false},
		"gives up":               {depends.Completed, [][]swarm.Task{{running}, {crashed}}, false, true},
	} {
		w, now := dependencyWatch{condition: c.condition}, time.Now()
		for i, tasks := range c.looks {
			last := i == len(c.looks)-1
			ready, err := w.observe(tasks, now.Add(time.Duration(i)*time.Minute))
			if ready != (last && c.ready) || (err != nil) != (last && c.fails) {
				t.Errorf("%s, look %d: ready %v, error %v", name, i, ready, err)
			}
		}
	}
}
