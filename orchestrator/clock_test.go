// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// setBack makes the store look as if every clock had just been set back by d:
// all times in it move that much into the future.
func (s *sim) setBack(d time.Duration) {
	s.t.Helper()
	move := func(ts **gogotypes.Timestamp) {
		if *ts != nil {
			*ts = timestamp(swarmspec.Time(*ts).Add(d))
		}
	}
	s.update(func(tx store.Tx) error {
		tasks, err := store.FindTasks(tx, store.All)
		if err != nil {
			return err
		}
		for _, t := range tasks {
			move(&t.Meta.CreatedAt)
			move(&t.Status.Timestamp)
			move(&t.Status.AppliedAt)
			for _, key := range []string{taskstate.LabelDue, taskstate.LabelStopped, taskstate.LabelGranted, taskstate.LabelProven} {
				if at := labelTime(t, key); !at.IsZero() {
					setLabel(t, key, formatTime(at.Add(d)))
				}
			}
			if times := labelTimes(t); len(times) > 0 {
				for i := range times {
					times[i] = times[i].Add(d)
				}
				setLabel(t, restart.LabelTimes, formatTimes(times))
			}
			if err := store.UpdateTask(tx, t); err != nil {
				return err
			}
		}
		return nil
	})
}

// TestClockSetBackInARollout checks that a rollout does not wait until the
// clock has caught up: neither for what a task proved or still has to prove,
// nor to stop an old task that hangs.
func TestClockSetBackInARollout(t *testing.T) {
	for _, order := range []api.UpdateConfig_UpdateOrder{api.UpdateConfig_STOP_FIRST, api.UpdateConfig_START_FIRST} {
		simulate(t, 2, func(s *sim) {
			s.create(simSpec(2, func(spec *api.ServiceSpec) {
				spec.Update.Order, spec.Update.Parallelism = order, 1
				spec.Update.Monitor = gogotypes.DurationProto(20 * time.Second)
			}))
			s.awaitServing("v1", 2)
			s.watch.reset()
			s.image("v2")
			s.await(time.Minute, "the first new task", func() bool { return s.images("v2") == 1 })
			time.Sleep(10 * time.Second)
			begin := time.Now()
			s.setBack(time.Hour)
			s.awaitStatus(api.UpdateStatus_COMPLETED)
			// What the first task proved before the jump is lost.
			if took := time.Since(begin); took < 40*time.Second || took > time.Minute {
				t.Errorf("%s: the update took another %v", order, took)
			}
			if s.images("v2") != 2 {
				t.Errorf("%s: not all tasks were updated: %s", order, s.dump())
			}
		})
	}
}

// TestClockSetBackInAWindow checks that failures before the jump count as if
// they had happened at the jump, and no longer, and that a crash loop stays
// within its budget.
func TestClockSetBackInAWindow(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, withRestarts(3, 0, 60)))
		s.awaitServing("v1", 1)
		fail := func(n int) {
			for range n {
				s.fail(s.serving()[0])
				s.awaitServing("v1", 1)
			}
		}
		fail(3)
		s.setBack(time.Hour)
		time.Sleep(5 * time.Second)
		if b := s.budget(); b.Used != 3 {
			t.Errorf("at the jump: %+v", b)
		}
		time.Sleep(time.Minute)
		if b := s.budget(); b.Used != 0 || b.Total != 3 {
			t.Errorf("after the window: %+v", b)
		}
		fail(3)
		s.fail(s.serving()[0])
		time.Sleep(time.Minute)
		if b := s.budget(); !b.Exhausted || len(s.serving()) != 0 || s.watch.made(1) != 7 {
			t.Errorf("a crash loop: %+v, %d tasks made\n%s", b, s.watch.made(1), s.dump())
		}
	})
}

// TestTimesInTheFuture checks that times in the future are replaced by the
// present, once, and that the tasks of a slot keep their order.
func TestTimesInTheFuture(t *testing.T) {
	service := serviceOf(1)
	var v = View{Service: service, Nodes: upNodes("n1")}
	for i := range 3 {
		x := taskAt(1, "n1", api.TaskStateFailed, -time.Hour-time.Duration(i)*time.Minute)
		x.ID, x.DesiredState = fmt.Sprint("t", 9-i), api.TaskStateShutdown // newer ones have smaller IDs
		x.Spec = service.Spec.Task
		x.Status.AppliedAt = x.Meta.CreatedAt
		setLabel(x, taskstate.LabelExhausted, "3 attempts")
		x.Status.Err = errorWithBudget(x, "3 attempts")
		setLabel(x, taskstate.LabelGranted, formatTime(epoch.Add(time.Hour)))
		setLabel(x, taskstate.LabelStopped, formatTime(epoch.Add(time.Hour)))
		setLabel(x, restart.LabelTimes, formatTimes([]time.Time{epoch.Add(-time.Second), epoch.Add(time.Hour)}))
		v.Tasks = append(v.Tasks, x)
	}
	order := func() (ids []string) {
		for _, x := range snapshot.New(v, epoch).Slots[0].Tasks {
			ids = append(ids, x.ID)
		}
		return ids
	}
	before := fmt.Sprint(order())
	changes := Plan(v, epoch).Changes
	if len(changes) != 1 || len(changes[0].Update) != 3 || len(changes[0].Create) != 0 {
		t.Fatalf("planned %+v, want one change that updates three tasks", changes)
	}
	v = applied(v, changes[0])
	if after := fmt.Sprint(order()); after != before {
		t.Errorf("the order is %s, was %s", after, before)
	}
	for _, x := range v.Tasks {
		created := epoch.Sub(createdAt(x))
		if created < 0 || created > 2 || !task.Since(x).Equal(epoch) || label(x, taskstate.LabelGranted) != formatTime(epoch) || label(x, taskstate.LabelStopped) != formatTime(epoch) ||
			label(x, restart.LabelTimes) != formatTimes([]time.Time{epoch.Add(-time.Second), epoch}) {
			t.Errorf("%s: a time is still in the future; created %v ago: %+v", x.ID, created, x)
		}
	}
	if changes := Plan(v, epoch).Changes; len(changes) != 0 {
		t.Errorf("the second pass planned %+v", changes)
	}
}

func TestStepDetector(t *testing.T) {
	wall := time.Unix(1e9, 0)
	d, want := stepDetector{base: wall}, time.Time{}
	for i, row := range []struct {
		step     time.Duration
		restarts bool
	}{{0, false}, {6 * time.Second, false}, {6 * time.Second, false}, {-time.Hour, false}, {time.Hour, true}, {0, false}, {-time.Hour, true}} {
		if wall = wall.Add(time.Minute + row.step); row.restarts {
			want = wall
		}
		if got := d.observe(wall, time.Duration(i+1)*time.Minute); !got.Equal(want) {
			t.Errorf("row %d: %v, want %v", i, got, want)
		}
	}
}

// A clock that is set forward neither fails a starting task, nor proves a new one, nor starts one
// while its predecessor is stopping.
func TestClockSetForwardInARollout(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{start: 4 * time.Second, stop: 4 * time.Second} })
		s.create(simSpec(1, func(spec *api.ServiceSpec) {
			spec.Update.Order, spec.Update.Monitor = api.UpdateConfig_STOP_FIRST, gogotypes.DurationProto(20*time.Second)
		}))
		s.awaitServing("v1", 1)
		s.watch.reset()
		s.image("v2")
		for _, stage := range []string{"stopping", "starting", "monitored"} {
			time.Sleep(3 * time.Second)
			v, now := s.view(), time.Now().Add(time.Hour)
			if changes := Plan(v, now).Changes; len(changes) == 0 {
				t.Errorf("%s: no limit ends in an hour: %s", stage, s.dump())
			}
			v.Stepped = now
			if changes := Plan(v, now).Changes; len(changes) > 0 {
				t.Errorf("%s: after the step, %s", stage, changes[0].Reason)
			}
		}
	})
}
