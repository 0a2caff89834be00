// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"slices"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/healthcheck"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// Cases of testdata/cases/budget.yaml that have no table, and related rules.

func withRestarts(attempts uint64, delay, window int) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnAny, MaxAttempts: attempts, Delay: seconds(delay), Window: seconds(window)}
	}
}

// budget returns the budget of slot 1.
func (s *sim) budget() SlotBudget {
	return BudgetOf(s.service(), s.tasks(), time.Now())[0]
}

func (s *sim) last() *api.Task {
	all := s.tasks()
	return all[len(all)-1]
}

// TestTally checks that the times of failures are kept only if there is a
// window, and no more of them than it needs.
func TestTally(t *testing.T) {
	policy := func(attempts uint64, window int) restart.Policy {
		x := &api.Task{}
		x.Spec.Restart = &api.RestartPolicy{MaxAttempts: attempts, Window: seconds(window)}
		return restart.PolicyOf(x)
	}
	if p := policy(5000, 0); p.Max != 5000 {
		t.Errorf("without a window: got %d attempts", p.Max)
	}
	p := policy(5000, 60)
	if p.Max != restart.MaxWindowed {
		t.Errorf("with a window: got %d attempts", p.Max)
	}
	for _, without := range []struct{ attempts, window int }{{0, 60}, {3, 0}, {0, 0}} {
		if got := (restart.Tally{}).Plus(policy(uint64(without.attempts), without.window), epoch); got.Count != 1 || len(got.Times) != 0 {
			t.Errorf("attempts and window %+v: times are kept without need: %+v", without, got)
		}
	}
	// A failure counts until it is as old as the window.
	one := (restart.Tally{}).Plus(p, epoch)
	for age, used := range map[time.Duration]uint64{0: 1, time.Minute - 1: 1, time.Minute: 0} {
		if got := one.Used(p, epoch.Add(age)); got != used {
			t.Errorf("after %v: %d attempts count as used", age, got)
		}
		if got := one.Plus(p, epoch.Add(age)); got.Count != 2 || len(got.Times) != 1+int(used) {
			t.Errorf("after %v: %+v", age, got)
		}
	}
	var many restart.Tally
	for i := range restart.MaxWindowed + 1 {
		many = many.Plus(p, epoch.Add(time.Duration(i)))
		if i < restart.MaxWindowed && len(many.Times) != i+1 {
			t.Fatalf("%d times are kept after %d failures", len(many.Times), i+1)
		}
	}
	if len(many.Times) != restart.MaxWindowed || many.Times[0] != epoch.Add(1) || !many.Exhausted(p, epoch.Add(restart.MaxWindowed)) {
		t.Errorf("%d times are kept, the first is %v", len(many.Times), many.Times[0])
	}
}

// TestExhaustedWithoutError checks that a task that ended without an error is
// marked as exhausted only once, and that the log warns of it once.
func TestExhaustedWithoutError(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(x *api.Task) script {
			d := good(x)
			d.lives, d.complete = time.Second, true
			return d
		})
		s.create(simSpec(1, withRestarts(1, 0, 0)))
		time.Sleep(time.Minute)
		s.newLeader()
		time.Sleep(time.Minute)
		if err := s.last().Status.Err; err != "(restart budget exhausted: 1 attempt)" {
			t.Errorf("unexpected error %q", err)
		}
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "web") })
		time.Sleep(time.Minute)
		if n := s.warnings.Load(); n != 1 {
			t.Errorf("logged %d warnings", n)
		}
		s.checkViolations()
	})
}

// TestBudget5 checks that a crash loop leaves at most five dead tasks (case
// budget-5).
func TestBudget5(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(failsAfter(time.Millisecond))
		s.create(simSpec(1, withRestarts(0, 0, 0)))
		s.await(2*time.Hour, "1000 failures", func() bool { return s.watch.made(1) > 1000 })
		time.Sleep(time.Second)
		if n := len(s.tasks()); n > 6 {
			t.Errorf("%d tasks are kept", n)
		}
		if n := len(label(s.last(), restart.LabelTimes)); n > 0 {
			t.Errorf("the label holds %d bytes of failure times that are not needed", n)
		}
		s.checkViolations()
	})
}

// TestBudget6 checks that a change of leader restarts nothing and keeps the
// counts (case budget-6).
func TestBudget6(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(10, withRestarts(2, 1, 0)))
		s.awaitServing("v1", 10)
		before := ids(s.serving())
		for range 5 {
			s.newLeader()
			time.Sleep(10 * time.Second)
		}
		if after := ids(s.serving()); !slices.Equal(before, after) || s.watch.total() != 10 {
			t.Errorf("%d tasks created", s.watch.total())
		}
		for range 3 {
			time.Sleep(20 * time.Second)
			for _, x := range s.serving() {
				if x.Slot == 1 {
					s.fail(x)
				}
			}
			s.newLeader()
		}
		time.Sleep(20 * time.Second)
		if s.watch.made(1) != 3 || !s.budget().Exhausted || len(s.serving()) != 9 {
			t.Errorf("after changes of leader: wrong budget or number of tasks:\n%s", s.dump())
		}
		s.checkViolations()
	})
}

// TestBudget7 checks that with replace-parallelism 1 one task at a time is
// replaced, and the next only when its successor runs (case budget-7).
func TestBudget7(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(4, func(spec *api.ServiceSpec) {
			spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
		}))
		s.awaitServing("v1", 4)
		all := s.serving()
		before := ids(all)
		ask := func(x *api.Task) bool {
			may, err := New(s.store, "", s.simLogger()).MayReplace(t.Context(), x.ID) // each time on a new leader
			if err != nil {
				t.Fatal(err)
			}
			return may
		}
		// The dependency fails: all four tasks ask for replacement once a
		// second.
		replaced := []string{}
		for range 40 {
			for _, x := range all {
				if !slices.Contains(replaced, x.ID) && ask(x) {
					replaced = append(replaced, x.ID)
					s.fail(x)
				}
			}
			time.Sleep(time.Second)
			s.await(time.Minute, "at most one is missing", func() bool { return len(s.serving()) >= 3 })
			if len(replaced) == 2 {
				break
			}
		}
		if len(replaced) != 2 {
			t.Fatalf("%d tasks were replaced", len(replaced))
		}
		// It is back: the other two pass again and stop asking.
		s.awaitServing("v1", 4)
		same := 0
		for _, id := range ids(s.serving()) {
			if slices.Contains(before, id) {
				same++
			}
		}
		if same != 2 || s.watch.total() != 6 {
			t.Errorf("%d of the first tasks are left, %d were created in all", same, s.watch.total())
		}
		s.checkViolations()
	})
}

// TestSecondFailureInTheDelay checks that a task that fails during preparation,
// before its start is due, gets one successor, and no earlier than if it had
// started. A service whose image cannot be pulled then tries once per delay.
func TestSecondFailureInTheDelay(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{prepare: 10 * time.Millisecond, reject: "No such image"} })
		s.create(simSpec(1, withRestarts(0, 10, 0)))
		time.Sleep(10 * time.Minute)
		made := s.watch.made(1)
		if made < 55 || made > 62 {
			t.Errorf("%d tasks in 10 min, with 10 s between attempts", made)
		}
		s.checkViolations()

		// The image's name is corrected: the update does not wait for the rest
		// of the delay.
		s.setScript(good)
		begin := time.Now()
		s.image("v2")
		s.awaitServing("v2", 1)
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("the update took %v", took)
		}
	})
}

// TestDelays checks that an unset delay is five seconds and a zero delay none,
// and that a change of leader extends neither.
func TestDelays(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*api.ServiceSpec)
		want   time.Duration
	}{
		{"unset", func(spec *api.ServiceSpec) { spec.Task.Restart.Delay = nil }, 5 * time.Second},
		{"no policy", func(spec *api.ServiceSpec) { spec.Task.Restart = nil }, 5 * time.Second},
		{"zero", withRestarts(0, 0, 0), 0},
		{"a minute", withRestarts(0, 60, 0), time.Minute},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.create(simSpec(1, c.change))
				s.awaitServing("v1", 1)
				time.Sleep(time.Minute)
				s.fail(s.serving()[0])
				begin := time.Now()
				s.stopOrchestrator()
				time.Sleep(c.want / 2)
				s.startOrchestrator()
				s.await(2*time.Minute, "its successor is wanted", func() bool { return s.last().DesiredState == api.TaskStateRunning && s.watch.made(1) == 2 })
				if took := time.Since(begin); took < c.want || took > c.want+200*time.Millisecond {
					t.Errorf("took %v, want %v", took, c.want)
				}
				s.checkViolations()
			})
		})
	}
}

// TestClockSetBackInTheDelay checks that a restart scheduled by an earlier,
// faster clock does not wait until the clock reaches that time again.
func TestClockSetBackInTheDelay(t *testing.T) {
	for _, c := range []struct {
		delay, due time.Duration
		starts     bool
	}{
		{5 * time.Second, 0, true},
		{5 * time.Second, 5 * time.Second, false},
		{5 * time.Second, 65 * time.Second, false}, // clock of another leader
		{5 * time.Second, 65*time.Second + 1, true},
		{5 * time.Second, time.Hour, true},
		{2 * time.Hour, time.Hour, false},
		{math.MaxInt64, math.MaxInt64, false},
	} {
		next := taskAt(1, "n1", api.TaskStateReady, 0)
		next.DesiredState = api.TaskStateReady
		next.Spec.Restart.Delay = gogotypes.DurationProto(c.delay)
		setLabel(next, taskstate.LabelDue, formatTime(epoch.Add(c.due)))
		service := serviceOf(1)
		service.Spec.Task = next.Spec
		result := Plan(View{Service: service, Tasks: []*api.Task{next}, Nodes: upNodes("n1")}, epoch)
		changes, wake := result.Changes, result.Next
		if starts := len(changes) == 1 && changes[0].Update[0].DesiredState == api.TaskStateRunning; starts != c.starts || !starts && !wake.Equal(epoch.Add(c.due)) {
			t.Errorf("%+v: planned %+v, next pass at %v", c, changes, wake)
		}
	}
}

// TestConditions checks which tasks each restart condition restarts.
func TestConditions(t *testing.T) {
	for _, c := range []struct {
		condition api.RestartPolicy_RestartCondition
		complete  bool
		again     bool
	}{
		{api.RestartOnAny, true, true},
		{api.RestartOnAny, false, true},
		{api.RestartOnFailure, true, false},
		{api.RestartOnFailure, false, true},
		{api.RestartOnNone, true, false},
		{api.RestartOnNone, false, false},
	} {
		simulate(t, 1, func(s *sim) {
			s.setScript(func(x *api.Task) script {
				d := good(x)
				d.lives, d.complete = 10*time.Second, c.complete
				return d
			})
			s.create(simSpec(1, func(spec *api.ServiceSpec) { spec.Task.Restart.Condition = c.condition }))
			time.Sleep(time.Minute)
			s.newLeader()
			time.Sleep(time.Minute)
			if again := s.watch.made(1) > 1; again != c.again {
				t.Errorf("%+v: %d tasks created", c, s.watch.made(1))
			}
			if b := s.budget(); b.Exhausted || c.again != (b.Total > 0) {
				t.Errorf("%+v: budget %+v", c, b)
			}
			s.checkViolations()
		})
	}
}
