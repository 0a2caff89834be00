// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestNodeConcernsItsOwnAndGlobalServices(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	if err := s.Update(func(tx store.Tx) error {
		err := store.CreateService(tx, &api.Service{ID: "global", Spec: api.ServiceSpec{Mode: &api.ServiceSpec_Global{Global: &api.GlobalService{}}}})
		for i := range 300 {
			id := fmt.Sprint(i)
			err = errors.Join(err,
				store.CreateService(tx, &api.Service{ID: id, Spec: api.ServiceSpec{Annotations: api.Annotations{Name: id}}}),
				store.CreateTask(tx, &api.Task{ID: id, ServiceID: id, NodeID: "n" + id}))
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	var n news
	n.note(api.EventUpdateNode{Node: simNode("n7")})
	later := epoch.Add(time.Hour)
	a := &agenda{services: map[string]time.Time{}, full: later, routine: later}
	a.add(n, s, epoch)
	if want := map[string]time.Time{"7": epoch, "global": epoch}; !maps.Equal(a.services, want) || a.full != later {
		t.Errorf("looks at %v, and a full pass at %v; want %v", slices.Collect(maps.Keys(a.services)), a.full, want)
	}
}

func TestNewServicesWaitForOthers(t *testing.T) {
	var n news
	for _, id := range []string{"first", "second"} {
		n.note(api.EventCreateService{Service: &api.Service{ID: id}})
	}
	a := &agenda{services: map[string]time.Time{}, full: epoch.Add(time.Hour)}
	a.add(n, nil, epoch)
	for _, want := range [][]string{{"failed", "first"}, {"failed", "second"}} {
		if at := a.first(epoch); at != epoch {
			t.Errorf("the look at %s waits until %v", want[1], at)
		}
		a.schedule("failed", epoch)
		a.schedule("second", epoch) // it has been updated
		if got := a.due(epoch); !slices.Equal(got, want) {
			t.Errorf("looks at %v, want %v", got, want)
		}
	}
	if at := a.first(epoch); at != a.full {
		t.Errorf("a look is left at %v", at)
	}
}

func TestRepeatedReportIsRoutine(t *testing.T) {
	for text, urgent := range map[string]bool{"": false, "withdrawn": true} {
		old := taskAt(1, "n1", api.TaskStateRunning, 0)
		task := old.Copy()
		task.Status.AppliedAt, task.Status.Err = timestamp(epoch.Add(time.Hour)), text
		var n news
		if n.note(api.EventUpdateTask{OldTask: old, Task: task}); n.services[task.ServiceID] != urgent {
			t.Errorf("a report with the error %q: want urgent=%v", text, urgent)
		}
	}
}

func TestOnlyRoutineEventsWait(t *testing.T) {
	const pending, running, failed = api.TaskStatePending, api.TaskStateRunning, api.TaskStateFailed
	for _, c := range []struct {
		from, to api.TaskState
		looks    int // at a service of 100 tasks, just before
		wait     time.Duration
	}{
		{pending, running, 100, 0},
		{pending, running, 200, 2 * time.Second},
		{pending, running, 10_000, maxRoutineWait},
		{pending, failed, 10_000, 0},
		{running, failed, 10_000, 0},
		{running, running, 10_000, 0}, // such as a label
	} {
		a := &agenda{services: map[string]time.Time{}}
		v := View{Tasks: make([]*api.Task, 100)}
		for range c.looks {
			a.charge(v, epoch)
		}
		var n news
		task := taskAt(1, "n1", c.to, 0)
		n.note(api.EventUpdateTask{OldTask: taskAt(1, "n1", c.from, 0), Task: task})
		a.add(n, nil, epoch)
		if wait := a.services[task.ServiceID].Sub(epoch); wait != c.wait {
			t.Errorf("from %v to %v after %d looks: waits %v, want %v", c.from, c.to, c.looks, wait, c.wait)
		}
	}
}
