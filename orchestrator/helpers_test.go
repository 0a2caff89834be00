// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// Short names for what tests ask about a stored task.
var (
	ended       = task.Ended
	isLive      = task.Live
	occupies    = task.Occupies
	toldToStop  = task.ToldToStop
	serving     = condition.Serving
	createdAt   = task.CreatedAt
	newestFirst = task.NewestFirst
	timestamp   = ptypes.MustTimestampProto
)

func firstOf(tasks []*api.Task, matches func(*api.Task) bool) *api.Task {
	if i := slices.IndexFunc(tasks, matches); i >= 0 {
		return tasks[i]
	}
	return nil
}

// stop returns a copy of a task that was told to stop at a time.
func stop(t *api.Task, at time.Time) *api.Task {
	t = t.Copy()
	t.DesiredState = api.TaskStateShutdown
	setLabel(t, taskstate.LabelStopped, formatTime(at))
	return t
}

// remove is stop for a task that is to be deleted.
func remove(t *api.Task, at time.Time) *api.Task {
	t = stop(t, at)
	t.DesiredState = api.TaskStateRemove
	return t
}

func rolloutID(s *api.Service) string {
	return string(rolloutstate.Of(s.UpdateStatus).IDFor(s.SpecVersion))
}

// planWith returns what one planner does about a view at the epoch.
func planWith(planner intent.Planner, v View) (changes []Change, next time.Time) {
	result := firstChanges(snapshot.New(v, epoch), planner)
	return result.Changes, result.Next
}

// surplusOf returns the numbers of the surplus slots of a view.
func surplusOf(v View) (numbers []uint64) {
	for _, sl := range snapshot.New(v, epoch).Slots {
		if sl.Surplus {
			numbers = append(numbers, sl.Number)
		}
	}
	return numbers
}

// inStore returns the view of the first service, from a store with these services and tasks.
func inStore(t *testing.T, services []*api.Service, tasks ...*api.Task) (*store.MemoryStore, View) {
	t.Helper()
	s := store.NewMemoryStore(nil)
	t.Cleanup(func() { s.Close() })
	err := s.Update(func(tx store.Tx) (err error) {
		for _, service := range services {
			err = errors.Join(err, store.CreateService(tx, service))
		}
		for _, x := range tasks {
			err = errors.Join(err, store.CreateTask(tx, x))
		}
		return errors.Join(err, store.CreateNode(tx, simNode("n1")))
	})
	if err != nil {
		t.Fatal(err)
	}
	var v View
	s.View(func(tx store.ReadTx) { v = view.Of(tx, services[0].ID, "") })
	return s, v
}

// awaited returns the services that one waits for, if it starts after a service named other that has these tasks.
func awaited(t *testing.T, waiting, other *api.Service, tasks ...*api.Task) []string {
	t.Helper()
	waiting, other, tasks = waiting.Copy(), other.Copy(), slices.Clone(tasks)
	waiting.ID, other.ID, other.Spec.Annotations.Name = "waiting", "other", "other"
	waiting.Spec.Annotations.Labels = map[string]string{depends.LabelAfter: "other"}
	for i, x := range tasks {
		tasks[i] = x.Copy()
		tasks[i].ID, tasks[i].ServiceID = fmt.Sprint(i), other.ID
	}
	_, v := inStore(t, []*api.Service{waiting, other}, tasks...)
	return v.Awaits
}
