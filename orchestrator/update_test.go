// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

func TestPausedUpdateStaysPaused(t *testing.T) {
	withTwo(t, nil, func(s *sim, _, _ *api.Task) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(3 * time.Second)}))
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.awaitServing("v2", 1) // between its crashes
		kept := s.servingOf("v1")[0]
		for _, change := range []func(*api.ServiceSpec){scale(1), labels("a", "b"), scale(3)} {
			s.change(change)
			s.expectKept(kept, time.Minute)
		}
		s.awaitServing("v1", 3)
		s.change(scale(0))
		time.Sleep(time.Minute)
		s.change(scale(2))
		s.awaitServing("v1", 2)
		if previous := s.service().PreviousSpec.Task.GetContainer().Image; s.status() != "PAUSED" || previous != "v1" {
			s.t.Fatalf("a rollback would deploy %s:\n%s", previous, s.dump())
		}
		s.setScript(good)
		s.change(func(*api.ServiceSpec) {}) // resumes, as in Docker
		s.expectCompleted("v2", 2)
		s.rollback()
		s.awaitServing("v1", 2)
	})
}

// Releases write the facts of an unchanged file in different labels.
func TestRedeployByAnotherReleaseResumesPausedUpdate(t *testing.T) {
	withTwo(t, labels(policy.LabelDerived, "compose-times"), func(s *sim, _, _ *api.Task) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(3 * time.Second)}))
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.setScript(good)
		time.Sleep(time.Minute) // until the last bad task has crashed
		s.change(func(spec *api.ServiceSpec) { spec.Annotations.Labels = map[string]string{facts.Label: "docker-times"} })
		s.expectCompleted("v2", 2)
	})
}

// A new version that needs the old one's lock crashes beside it. The change to stop-first must not fail for such an attempt.
func TestStopFirstIgnoresAnAttemptBesideTheOldTask(t *testing.T) {
	for want, later := range map[api.UpdateStatus_UpdateState]func(*api.Task) script{
		api.UpdateStatus_COMPLETED: good,
		api.UpdateStatus_PAUSED:    failsAfter(3 * time.Second),
	} {
		simulate(t, 1, func(s *sim) {
			s.create(simSpec(1, func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }))
			s.awaitServing("v1", 1)
			s.setScript(failsAfter(3 * time.Second))
			s.image("v2")
			s.awaitStatus(api.UpdateStatus_PAUSED)
			s.awaitServing("v2", 1) // between its crashes
			s.setScript(later)
			s.change(func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_STOP_FIRST })
			s.awaitStatus(api.UpdateStatus_UPDATING)
			s.awaitStatus(want)
		})
	}
}

func TestScalingKeepsTheTargetOfARollback(t *testing.T) {
	withTwo(t, func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_ROLLBACK }, func(s *sim, _, _ *api.Task) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(3 * time.Second)}))
		s.image("v2")
		s.awaitServing("v2", 1)
		s.change(scale(3))
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.awaitServing("v1", 3)
	})
}

func TestHoldOutlivesItsTasks(t *testing.T) {
	everyNode := func(a api.NodeSpec_Availability) func(*sim) {
		return func(s *sim) {
			for _, id := range []string{"n1", "n2", "n3", "n4"} {
				s.availability(id, a)
			}
		}
	}
	drain, activate := everyNode(api.NodeAvailabilityDrain), everyNode(api.NodeAvailabilityActive)
	for name, c := range map[string]struct {
		mode         func(*api.ServiceSpec)
		stop, resume func(*sim)
	}{
		"scaled to 0":     {scale(4), func(s *sim) { s.change(scale(0)) }, func(s *sim) { s.change(scale(4)) }},
		"drained":         {scale(4), drain, activate},
		"global, drained": {global, drain, activate},
	} {
		t.Run(name, func(t *testing.T) {
			withCanaries(t, func(s *sim, _ []string) {
				s.image("v2")
				s.awaitHeld("v2", 4)
				c.stop(s)
				time.Sleep(2 * view.DefaultDrainDeadline)
				s.awaitServing("v1", 0)
				s.newLeader()
				c.resume(s)
				s.awaitServing("v1", 4)
				s.awaitServing("v2", 4)
				s.mustPromote()
				s.expectCompleted("v2", 4)
			}, c.mode, labels(traits.LabelCanaries, "all", swarmspec.LabelCanaryTraffic, "none"))
		})
	}
}

func TestHoldOutlivesAnEarlyStop(t *testing.T) {
	for name, stop := range map[string]func(*sim){"scaled to 0": func(s *sim) { s.change(scale(0)) }, "stopped": func(s *sim) {
		s.change(func(spec *api.ServiceSpec) {
			spec.GetReplicated().Replicas, spec.Annotations.Labels[facts.Label] = 0, "kept-4"
		})
	}} {
		for _, after := range []time.Duration{0, time.Millisecond, 500 * time.Millisecond, time.Minute} {
			t.Run(name+"/"+after.String(), func(t *testing.T) {
				withCanaries(t, func(s *sim, _ []string) {
					time.Sleep(time.Minute)
					s.image("v2")
					time.Sleep(after)
					stop(s)
					time.Sleep(time.Minute)
					s.change(func(spec *api.ServiceSpec) {
						spec.GetReplicated().Replicas = 4
						delete(spec.Annotations.Labels, facts.Label)
					})
					s.awaitHeld("v2", 1)
					s.awaitServing("v1", 4)
					s.mustPromote()
					s.expectCompleted("v2", 4)
				}, labels(traits.LabelCanaries, "1"))
			})
		}
	}
}

func TestConstraintsOfAGlobalServiceAwaitThePromotion(t *testing.T) {
	withCanaries(t, func(s *sim, old []string) {
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().Image = "v2"
			constrained("node.id==n3")(spec)
		})
		s.awaitHeld("v2", 1)
		s.expectOld(old)
		s.mustPromote()
		s.awaitServing("v1", 0)
		s.expectCompleted("v2", 1)
	}, global, labels(traits.LabelCanaries, "1"))
}
