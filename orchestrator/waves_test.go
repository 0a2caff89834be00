// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

const presetWindow = 15 * time.Second

// inWaves gives a spec of presetSpec the preset's windows, and a published port.
func inWaves(spec *api.ServiceSpec) {
	filled := policy.Of(spec.Annotations.Labels).Derived | policy.UpdateMonitor | policy.RollbackOrder | policy.RollbackMonitor
	spec.Annotations.Labels[policy.LabelDerived] = filled.String()
	spec.Update.Parallelism = 1
	spec.Rollback = spec.Update.Copy()
	spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 8080}}}
}

// runsWith returns the script of a good task with a condition.
func runsWith(c condition.Condition) func(*api.Task) script {
	return func(t *api.Task) script {
		s := good(t)
		s.runs = &c
		return s
	}
}

var accepting = runsWith(condition.Condition{Accepts: true})

// stopsIn returns the script of an accepting task with a slow stop.
func stopsIn(d time.Duration) func(*api.Task) script {
	return func(t *api.Task) script {
		s := accepting(t)
		s.stop = d
		return s
	}
}

// measureRollout waits for the end of a rollout, and returns its time and the most tasks that had a container at once.
func (s *sim) measureRollout(want api.UpdateStatus_UpdateState) (took time.Duration, most int) {
	s.t.Helper()
	took = s.await(time.Hour, want.String(), func() bool {
		most = max(most, len(slices.DeleteFunc(s.tasks(), func(t *api.Task) bool { return !task.Occupies(t) })))
		return s.status() == want.String()
	})
	return took, most
}

// establish creates a service whose tasks follow a script, and waits until all serve.
func (s *sim) establish(spec api.ServiceSpec, behaves func(*api.Task) script) {
	s.script = behaves
	s.create(spec)
	s.awaitServing("v1", int(spec.GetReplicated().Replicas))
}

func TestReleaseIsProvenOnce(t *testing.T) {
	coldWithDrain := func(t *api.Task) script {
		s := stopsIn(20 * time.Second)(t)
		s.runs = &condition.Condition{Accepts: true, Struggled: true}
		return s
	}
	ownWindow := func(spec *api.ServiceSpec) {
		spec.Annotations.Labels[policy.LabelDerived] = (policy.UpdateOrder | policy.FailureAction).String()
	}
	for name, c := range map[string]struct {
		replicas      uint64
		change        func(*api.ServiceSpec)
		behaves       func(*api.Task) script
		windows, most int
	}{
		"one replica":         {1, nil, accepting, 1, 2},
		"six":                 {6, nil, accepting, 1, 8},
		"twenty":              {20, nil, accepting, 1, 25},
		"workers":             {6, nil, runsWith(condition.Condition{NoListener: true}), 1, 8},
		"no sign of a server": {5, nil, good, 3, 7},
		"cold under load":     {6, nil, runsWith(condition.Condition{Accepts: true, Struggled: true}), 6, 8},
		"cold, with a drain":  {4, nil, coldWithDrain, 8, 5},
		"the longest drain":   {6, nil, stopsIn(32 * time.Second), 5, 8},
		"an endless stop":     {4, nil, stopsIn(time.Hour), 10, 8},
		"chosen one by one":   {6, labels(facts.Label, "one-by-one"), accepting, 1, 7},
		"chosen parallelism":  {6, func(spec *api.ServiceSpec) { spec.Update.Parallelism = 3 }, accepting, 1, 9},
		"chosen window":       {6, ownWindow, accepting, 6, 8},
		"chosen delay":        {6, func(spec *api.ServiceSpec) { spec.Update.Delay = time.Second }, accepting, 6, 8},
		"stop-first":          {6, func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_STOP_FIRST }, accepting, 6, 7},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.establish(presetSpec(c.replicas, inWaves, c.change), c.behaves)
				s.image("v2")
				took, most := s.measureRollout(updateCompletes)
				if windows := int(took / presetWindow); windows != c.windows || most != c.most {
					t.Errorf("it took %v with up to %d tasks, want %d windows and %d tasks", took, most, c.windows, c.most)
				}
			})
		})
	}
}

func TestWindowBeginsWithTheFirstPass(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(1, inWaves), runsWith(condition.Condition{Accepts: true, Unconfirmed: true}))
		s.image("v2")
		first := s.awaitNew(1)
		time.Sleep(5 * time.Second)
		s.reportCondition(first, condition.Condition{Accepts: true, Confirming: 5 * time.Second})
		if took, _ := s.measureRollout(updateCompletes); took.Round(time.Second) != 10*time.Second {
			t.Errorf("it ended %v after the second pass", took)
		}
	})
}

func TestFailureInAWaveRollsBack(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.establish(presetSpec(20, inWaves), accepting)
		s.image("v2")
		first := s.awaitNew(1)
		s.await(time.Minute, "a wave serves", func() bool { return s.images("v2") > 5 })
		s.reportCondition(first, condition.Condition{Cause: condition.Exited})
		if took, most := s.measureRollout(updateRollsBack); took > 10*time.Second || most > 25 {
			t.Errorf("the rollback took %v with up to %d tasks", took, most)
		}
		s.awaitServing("v1", 20)
	})
}

func TestRollbackNeedsAShortWindow(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.establish(presetSpec(6, inWaves), accepting)
		s.image("v2")
		s.measureRollout(updateCompletes)
		s.rollback()
		if took, most := s.measureRollout(updateRollsBack); took < 5*time.Second || took > 12*time.Second || most > 8 {
			t.Errorf("it took %v with up to %d tasks", took, most)
		}
	})
}

func TestRollbackToAReleaseThatNoLongerWorks(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.establish(presetSpec(4, inWaves), accepting)
		s.image("v2")
		s.measureRollout(updateCompletes)
		s.setScript(func(t *api.Task) script {
			dies := accepting(t)
			dies.lives, dies.err = 3*time.Second, "task: non-zero exit (1)"
			return dies
		})
		working := ids(s.servingOf("v2"))
		s.rollback()
		s.expectEnd(10*time.Second, api.UpdateStatus_ROLLBACK_PAUSED)
		time.Sleep(time.Minute)
		if !slices.Equal(ids(s.servingOf("v2")), working) {
			t.Errorf("working tasks were stopped:\n%s", s.dump())
		}
	})
}

func TestRollbackDoesNotWaitForTheStopsOfItsUpdate(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(1, inWaves), stopsIn(30*time.Second))
		s.image("v2")
		s.measureRollout(updateCompletes)
		s.rollback()
		if took, _ := s.measureRollout(updateRollsBack); took > 7*time.Second { // with its window
			t.Errorf("it took %v", took)
		}
	})
}

func TestColdTasksSlowARollbackDown(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(8, inWaves), accepting)
		s.image("v2")
		s.measureRollout(updateCompletes)
		s.rollback()
		s.await(time.Minute, "the first task serves", func() bool { return len(s.servingOf("v1")) == 1 })
		cold := s.servingOf("v1")[0]
		s.reportCondition(cold, condition.Condition{Struggled: true})
		time.Sleep(presetWindow - time.Second)
		if s.images("v2") != 8 || taskstate.Of(s.servingOf("v1")[0]).Rollout.Replaces == "" {
			t.Errorf("the waves go on, or its node no longer watches the task:\n%s", s.dump())
		}
		s.measureRollout(updateRollsBack)
	})
}

func TestRollbackToAVersionThatNeverWorkedHasAWindow(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.script = func(t *api.Task) script { return script{start: -1} }
		s.create(presetSpec(2, inWaves))
		s.await(time.Minute, "v1 starts", func() bool { return len(s.begunTasks()) == 2 })
		s.mu.Lock()
		s.script = accepting
		s.mu.Unlock()
		s.image("v2")
		s.measureRollout(updateCompletes)
		s.rollback()
		if took, _ := s.measureRollout(updateRollsBack); took < presetWindow {
			t.Errorf("it took %v", took)
		}
	})
}

func (s *sim) begunTasks() []*api.Task {
	return slices.DeleteFunc(s.tasks(), func(t *api.Task) bool { return t.Status.State < api.TaskStateStarting })
}

// A node with room for one more task is updated one task at a time, and never has fewer that serve.
func TestWavesWaitForRoom(t *testing.T) {
	reserves := func(spec *api.ServiceSpec) {
		spec.Task.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: 100 << 20}}
	}
	simulate(t, 1, func(s *sim) {
		s.node("n1", func(n *api.Node) { n.Description.Resources = &api.Resources{NanoCPUs: 1e9, MemoryBytes: 1350 << 20} })
		s.establish(presetSpec(12, inWaves, reserves), accepting)
		s.image("v2")
		s.await(3*time.Minute, "the update completes", func() bool {
			if n := len(s.serving()); n < 12 {
				t.Fatalf("only %d tasks serve:\n%s", n, s.dump())
			}
			return s.status() == updateCompletes.String()
		})
	})
}

func TestOldTaskStaysUntilItsSuccessorListens(t *testing.T) {
	closed := &condition.Ports{Closed: []condition.ClosedPort{{Proto: "tcp", Published: 8080, Target: 80}}}
	deaf := runsWith(condition.Condition{Ports: closed})
	for name, c := range map[string]struct {
		old, next func(*api.Task) script
		want      api.UpdateStatus_UpdateState
		after     time.Duration
	}{
		"without a probe":       {accepting, deaf, updateRollsBack, task.ListenLimit},
		"probe on another port": {accepting, runsWith(condition.Condition{Accepts: true, Ports: closed}), updateRollsBack, task.StartLimit},
		"it was never open":     {deaf, deaf, updateCompletes, presetWindow},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.establish(presetSpec(1, inWaves), byImage(map[string]func(*api.Task) script{"v1": c.old, "v2": c.next}))
				old := s.serving()[0]
				s.image("v2")
				if took, _ := s.measureRollout(c.want); took < c.after || took > c.after+5*time.Second {
					t.Errorf("it took %v, want %v", took, c.after)
				}
				why := s.service().UpdateStatus.Message
				if c.want == updateRollsBack && (s.servingOf("v1")[0].ID != old.ID || !strings.Contains(why, "does not listen on port 80")) {
					t.Errorf("%s\n%s", why, s.dump())
				}
			})
		})
	}
}

func TestOldTaskWithoutAPortStaysUntilItsSuccessorListens(t *testing.T) {
	unpublished := func(spec *api.ServiceSpec) { spec.Endpoint = nil }
	worker := runsWith(condition.Condition{NoListener: true})
	for name, c := range map[string]struct {
		old, next func(*api.Task) script
		after     time.Duration
	}{
		"it was always a worker": {worker, worker, presetWindow},
		"it no longer listens":   {good, worker, task.ListenLimit + presetWindow},
		"its probe passes":       {good, runsWith(condition.Condition{NoListener: true, Accepts: true}), presetWindow},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.establish(presetSpec(2, inWaves, unpublished), byImage(map[string]func(*api.Task) script{"v1": c.old, "v2": c.next}))
				s.image("v2")
				if took, _ := s.measureRollout(updateCompletes); took < c.after || took > c.after+5*time.Second {
					t.Errorf("it took %v, want %v", took, c.after)
				}
			})
		})
	}
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(2, inWaves, unpublished), byImage(map[string]func(*api.Task) script{"v2": worker}))
		s.image("v2")
		for n := 1; n <= 2; n++ {
			s.awaitNew(n)
			slow := s.servingOf("v2")[n-1]
			if time.Sleep(time.Minute); s.images("v1") != 3-n {
				t.Fatalf("an old task was stopped:\n%s", s.dump())
			}
			s.reportCondition(slow, condition.Condition{})
		}
		s.expectEnd(presetWindow+time.Second, updateCompletes)
	})
}

func TestSuccessorNamesTheOldTaskUntilThatHasEnded(t *testing.T) {
	replaces := func(s *sim) string { return taskstate.Of(s.servingOf("v2")[0]).Rollout.Replaces }
	simulate(t, 1, func(s *sim) {
		s.establish(presetSpec(1, inWaves), accepting)
		old := s.serving()[0]
		s.image("v2")
		if s.awaitNew(1); replaces(s) != old.ID {
			t.Errorf("it replaces %q", replaces(s))
		}
		s.await(time.Minute, "the name is gone", func() bool { return replaces(s) == "" })
		if slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.ID == old.ID && !task.Ended(x) }) {
			t.Errorf("the old task still runs:\n%s", s.dump())
		}
	})
	simulate(t, 1, func(s *sim) {
		s.establish(simSpec(1, func(spec *api.ServiceSpec) {
			spec.Update.Order, spec.Update.Monitor = api.UpdateConfig_START_FIRST, gogotypes.DurationProto(presetWindow)
		}), accepting)
		s.image("v2")
		if s.awaitNew(1); replaces(s) != "" {
			t.Error("traffic switches without the preset")
		}
	})
}
