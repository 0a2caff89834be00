// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

func TestFailingSince(t *testing.T) {
	earlier, created := epoch.Add(-time.Hour), epoch.Add(-time.Second)
	for name, c := range map[string]struct {
		inherited bool
		message   string
		lived     time.Duration
		want      time.Time
	}{
		"the first failure of a task that served": {false, "started", time.Second, epoch.Add(time.Second)},
		"the first task never served":             {false, "starting", time.Second, created},
		"a successor never served":                {true, "starting", time.Hour, earlier},
		"a successor served briefly":              {true, "started", task.StableAfter - 1, earlier},
		"a successor was stable":                  {true, "started", task.StableAfter, epoch.Add(task.StableAfter)},
	} {
		x := &api.Task{
			Meta:   api.Meta{CreatedAt: timestamp(created)},
			Status: api.TaskStatus{State: api.TaskStateFailed, Message: c.message, Timestamp: timestamp(epoch.Add(c.lived))},
		}
		if c.inherited {
			setLabel(x, taskstate.LabelFailing, formatTime(earlier))
			setLabel(x, taskstate.LabelDue, formatTime(epoch))
		}
		if got := task.FailingSince(x); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// The beginning of a crash loop outlasts the history of tasks and a change of the leader.
func TestCrashLoopKeepsItsBeginning(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(failsAfter(time.Second))
		s.create(simSpec(1, withRestarts(0, 5, 0)))
		begun := time.Now()
		s.await(time.Hour, "10 failures", func() bool { return s.watch.made(1) > 10 })
		s.newLeader()
		s.await(time.Hour, "20 failures", func() bool { return s.watch.made(1) > 20 })
		if got := task.FailingSince(s.last()); got.Sub(begun).Abs() > 5*time.Second {
			t.Errorf("failing since %v, want about %v", got, begun)
		}
	})
}
