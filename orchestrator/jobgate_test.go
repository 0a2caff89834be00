// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

var runsOnce = api.RestartPolicy{Condition: api.RestartOnNone}

// simulateStack runs a test with a stack whose v1 has been serving for a while. The migration of "bad" fails.
func simulateStack(t *testing.T, replicas uint64, restart api.RestartPolicy, change func(*api.ServiceSpec), run func(s *sim)) {
	t.Helper()
	simulate(t, 2, func(s *sim) {
		s.withJob(restart)
		s.migrations.Load().broken.Store("bad", true)
		spec := simSpec(replicas, change)
		inStack("v1")(&spec)
		s.create(spec)
		s.writeJob("v1")
		if took := s.awaitServing("v1", int(replicas)); took < 10*time.Second {
			s.t.Errorf("the first tasks serve after %v, while the job still runs", took)
		}
		time.Sleep(20 * time.Second)
		run(s)
		s.checkViolations()
	})
}

func (s *sim) awaitPause(want string) {
	s.t.Helper()
	s.awaitStatus(api.UpdateStatus_PAUSED)
	if got := s.service().UpdateStatus.Message; !strings.HasPrefix(got, "update paused due to job migrate: ") || !strings.Contains(got, want) {
		s.t.Errorf("paused with %q, want %q", got, want)
	}
}

func (s *sim) onlyHas(image string) {
	s.t.Helper()
	if slices.ContainsFunc(s.tasks(), func(t *api.Task) bool { return imageOf(t) != image }) {
		s.t.Fatalf("not all tasks have %s\n%s", image, s.dump())
	}
}

func TestFailedJobKeepsOldVersion(t *testing.T) {
	for name, c := range map[string]struct {
		restart  api.RestartPolicy
		change   func(*api.ServiceSpec)
		jobFirst bool
	}{
		"job first":         {restart: runsOnce, jobFirst: true},
		"service first":     {restart: runsOnce},
		"two attempts":      {restart: api.RestartPolicy{Condition: api.RestartOnFailure, MaxAttempts: 1}},
		"unlimited retries": {restart: api.RestartPolicy{Condition: api.RestartOnFailure}},
		"canaries":          {restart: runsOnce, change: labels(traits.LabelCanaries, "1", swarmspec.LabelPromoteAfter, "10s")},
		"rollback":          {restart: runsOnce, change: func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_ROLLBACK }},
	} {
		t.Run(name, func(t *testing.T) {
			simulateStack(t, 1, c.restart, c.change, func(s *sim) {
				deploy := func(image string, replicas uint64) {
					if c.jobFirst {
						s.writeJob(image)
					}
					s.change(func(spec *api.ServiceSpec) { inStack(image)(spec); spec.GetReplicated().Replicas = replicas })
					if time.Sleep(3 * time.Second); !c.jobFirst {
						s.writeJob(image)
					}
				}
				deploy("bad", 1)
				s.fail(s.serving()[0])
				s.await(5*time.Second, "the only task restarts while the job runs", func() bool { return s.images("v1") == 1 })
				s.awaitPause("non-zero exit (3)")
				s.newLeader()
				s.fail(s.serving()[0])
				s.awaitServing("v1", 1)
				s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 2 })
				s.awaitServing("v1", 2)
				s.awaitPause("non-zero exit (3)")

				deploy("bad", 2)
				time.Sleep(time.Second)
				if s.status() != "UPDATING" {
					t.Fatalf("the repeated deploy does not wait for its run\n%s", s.dump())
				}
				s.awaitPause("non-zero exit (3)")

				deploy("v3", 3)
				s.awaitServing("v1", 3)
				s.onlyHas("v1")
				s.awaitStatus(api.UpdateStatus_COMPLETED)
				s.awaitServing("v3", 3)
			})
		})
	}
}

func TestStopDuringAJobSkipsNoPromotion(t *testing.T) {
	simulateStack(t, 2, runsOnce, labels(traits.LabelCanaries, "1"), func(s *sim) {
		s.writeJob("v2")
		s.change(inStack("v2"))
		s.await(time.Minute, "the update waits for the job", func() bool { return rolloutstate.Of(s.service().UpdateStatus).HeldByJob() })
		s.change(func(spec *api.ServiceSpec) {
			spec.GetReplicated().Replicas, spec.Annotations.Labels[facts.Label] = 0, "kept-2"
		})
		time.Sleep(time.Minute)
		s.change(func(spec *api.ServiceSpec) {
			spec.GetReplicated().Replicas = 2
			delete(spec.Annotations.Labels, facts.Label)
		})
		s.awaitHeld("v2", 1)
		s.awaitServing("v1", 2)
		s.mustPromote()
		s.expectCompleted("v2", 2)
	})
}

func TestRepeatedJobResumesRollout(t *testing.T) {
	simulateStack(t, 2, runsOnce, nil, func(s *sim) {
		s.writeJob("bad")
		s.change(inStack("bad"))
		s.awaitPause("non-zero exit (3)")
		s.migrations.Load().broken.Clear()
		s.newLeader()
		time.Sleep(time.Minute)
		s.onlyHas("v1")
		s.writeJob("bad")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
	})
}

func TestDeployInterruptedBeforeJob(t *testing.T) {
	simulateStack(t, 2, runsOnce, nil, func(s *sim) {
		s.change(inStack("v2"))
		s.awaitPause("it still has the image of the previous deploy")
		s.onlyHas("v1")
		s.change(inStack("v2"))
		s.writeJob("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)

		// A job that keeps its image on purpose.
		time.Sleep(time.Hour)
		s.migrations.Load().allowed.Store("v3", true)
		s.writeJob("v2")
		time.Sleep(20 * time.Second)
		s.change(inStack("v3"))
		s.await(time.Minute, "the update completes", func() bool { return s.status() == "COMPLETED" })
	})
}

func TestJobIsAddedOrRemoved(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.withJob(runsOnce)
		s.create(simSpec(2, labels(dockerlabel.Stack, "shop")))
		s.awaitServing("v1", 2)
		s.change(inStack("v2"))
		s.awaitPause("it does not exist")
		s.writeJob("v2")
		s.awaitStatus(api.UpdateStatus_UPDATING)
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "job") })
		s.awaitPause("it does not exist")
		s.onlyHas("v1")
		s.migrations.Load().allowed.Store("v2", true)
		s.change(func(spec *api.ServiceSpec) { delete(spec.Annotations.Labels, depends.LabelAfter) })
		s.awaitServing("v2", 2)
		s.checkViolations()
	})
}

func TestOldVersionIsMaintainedAfterFailedJob(t *testing.T) {
	simulateStack(t, 2, runsOnce, nil, func(s *sim) {
		s.writeJob("bad")
		s.change(inStack("bad"))
		s.awaitPause("non-zero exit (3)")
		s.rollback()
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		time.Sleep(view.DeployTime)
		s.change(func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.image("bad")
		s.awaitPause("non-zero exit (3)")
		s.onlyHas("v1")
	})
}

func TestFirstTasksNameTheirFailedJob(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.withJob(runsOnce)
		s.migrations.Load().broken.Store("bad", true)
		s.writeJob("bad")
		s.create(simSpec(2, inStack("bad")))
		s.await(time.Minute, "the job is named", func() (named bool) {
			s.store.View(func(tx store.ReadTx) { named = FailedFirstJob(tx, store.GetService(tx, "web")) != nil })
			return named
		})
		s.change(inStack("v2"))
		s.writeJob("v2")
		s.awaitServing("v2", 2)
	})
}

func TestRollbackOfJobDoesNotResumeRollout(t *testing.T) {
	simulateStack(t, 2, runsOnce, nil, func(s *sim) {
		s.writeJob("bad")
		s.change(inStack("bad"))
		s.awaitPause("non-zero exit (3)")
		s.changeJob("job", revision.Restore, inStack("v1"))
		time.Sleep(5 * time.Minute)
		s.onlyHas("v1")
	})
}

// The operator was told that the update is paused, so it must not go on when the abandoned task ends well.
func TestAbandonedRunDoesNotResumeRollout(t *testing.T) {
	simulateStack(t, 2, runsOnce, nil, func(s *sim) {
		s.writeJob("v2")
		s.change(inStack("v2"))
		time.Sleep(6 * time.Second)
		s.changeJob("job", revision.Restore, inStack("v1"))
		s.awaitPause("it was rolled back")
		time.Sleep(5 * time.Minute)
		s.onlyHas("v1")
		s.writeJob("v2")
		s.awaitServing("v2", 2)
	})
}
