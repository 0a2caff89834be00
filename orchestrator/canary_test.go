// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// withCanaries runs a test on a service of four replicas that serves v1, in both orders.
func withCanaries(t *testing.T, run func(s *sim, old []string), changes ...func(*api.ServiceSpec)) {
	t.Helper()
	for _, order := range []api.UpdateConfig_UpdateOrder{api.UpdateConfig_STOP_FIRST, api.UpdateConfig_START_FIRST} {
		t.Run(order.String(), func(t *testing.T) {
			simulate(t, 4, func(s *sim) {
				s.rarePasses()
				s.create(simSpec(4, func(spec *api.ServiceSpec) {
					spec.Update.Order = order
					for _, change := range changes {
						change(spec)
					}
				}))
				s.awaitServing("v1", 4)
				run(s, ids(s.serving()))
				s.checkViolations()
			})
		})
	}
}

func (s *sim) awaitHeld(image string, canaries int) {
	s.t.Helper()
	s.await(time.Minute, "the canaries are held", func() bool {
		return s.status() == "PAUSED" && rolloutstate.Of(s.service().UpdateStatus).Phase == rolloutstate.AwaitingPromotion && s.images(image) == canaries
	})
}

func (s *sim) expectOld(old []string) {
	s.t.Helper()
	if got := ids(s.servingOf("v1")); !slices.Equal(got, old) {
		s.t.Fatalf("the old tasks were touched:\n%s", s.dump())
	}
}

func (s *sim) mustPromote() {
	s.t.Helper()
	if err := s.promote(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sim) expectCompleted(image string, n int) {
	s.t.Helper()
	s.awaitStatus(api.UpdateStatus_COMPLETED)
	if s.images(image) != n || len(s.serving()) != n || slices.ContainsFunc(s.serving(), isCanary) || s.service().UpdateStatus.Message != "update completed" {
		s.t.Fatalf("want %d ordinary tasks of %s:\n%s", n, image, s.dump())
	}
}

func scale(n uint64) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = n }
}

func TestCanariesHoldUntilPromoted(t *testing.T) {
	for name, mode := range map[string]func(*api.ServiceSpec){"replicated": scale(4), "global": global} {
		t.Run(name, func(t *testing.T) {
			withCanaries(t, func(s *sim, old []string) {
				if err := s.promote(); err == nil || !strings.Contains(err.Error(), "has no canaries") {
					s.t.Errorf("promotion without an update: %v", err)
				}
				s.image("v2")
				if err := s.promote(); err == nil || !strings.Contains(err.Error(), "cannot be promoted") {
					s.t.Errorf("promotion of starting canaries: %v", err)
				}
				s.awaitHeld("v2", 2)
				s.newLeader()
				time.Sleep(time.Hour)
				s.awaitHeld("v2", 2)
				s.expectOld(old)
				s.mustPromote()
				s.change(labels("other", "label")) // begins the rollout again, but not its canaries
				s.expectCompleted("v2", 4)
				if made := s.watch.total(); made != 8 {
					s.t.Errorf("%d tasks were created, want 8", made)
				}
			}, mode, labels(traits.LabelCanaries, "2"))
		})
	}
}

func TestBlueGreen(t *testing.T) {
	withCanaries(t, func(s *sim, old []string) {
		s.image("v2")
		s.awaitHeld("v2", 4)
		if slices.ContainsFunc(s.servingOf("v2"), serving) {
			s.t.Fatalf("a canary serves:\n%s", s.dump())
		}
		s.stopOrchestrator()
		s.mustPromote()
		s.startOrchestrator()
		if took := s.awaitServing("v1", 0); took > time.Second {
			s.t.Errorf("both versions served for %v", took)
		}
		s.expectCompleted("v2", 4)
	}, labels(traits.LabelCanaries, "all", swarmspec.LabelCanaryTraffic, "none"))
}

func TestBadCanaryIsRolledBack(t *testing.T) {
	for name, lives := range map[string]time.Duration{"at once": time.Second, "while held": 20 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			withCanaries(t, func(s *sim, old []string) {
				s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(lives)}))
				s.image("v2")
				s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
				s.expectOld(old)
				if made := s.watch.total(); made != 5 {
					s.t.Errorf("%d tasks were created, want 5", made)
				}
			}, labels(traits.LabelCanaries, "1"), func(spec *api.ServiceSpec) {
				spec.Update.FailureAction, spec.Update.MaxFailureRatio = api.UpdateConfig_ROLLBACK, 0.5 // of the canaries
			})
		})
	}
}

func TestPromotionAfterAFailure(t *testing.T) {
	withCanaries(t, func(s *sim, old []string) {
		s.image("v2")
		s.awaitHeld("v2", 1)
		s.fail(s.servingOf("v2")[0])
		s.await(time.Minute, "the failure pauses", func() bool {
			return strings.HasPrefix(s.service().UpdateStatus.Message, "update paused") && s.images("v2") == 1
		})
		s.expectOld(old)
		s.mustPromote()
		s.expectCompleted("v2", 4)
	}, labels(traits.LabelCanaries, "1"))
}

func TestFailureAfterThePromotion(t *testing.T) {
	withCanaries(t, func(s *sim, old []string) {
		s.image("v2")
		s.awaitHeld("v2", 1)
		s.stopOrchestrator()
		s.mustPromote()
		s.fail(s.servingOf("v2")[0])
		s.startOrchestrator()
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.expectOld(old)
	}, labels(traits.LabelCanaries, "1"), func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_ROLLBACK })
}

func TestAutomaticPromotion(t *testing.T) {
	withCanaries(t, func(s *sim, old []string) {
		s.image("v2")
		s.awaitServing("v2", 2)
		x := s.servingOf("v2")[0]
		for _, text := range []string{condition.TextStreak, "", "withdrawn: unhealthy", "", condition.TextStreak} {
			time.Sleep(4 * time.Minute)
			s.reportMessage(x, text)
		}
		time.Sleep(time.Hour)
		if err := s.promote(); err == nil || !strings.Contains(err.Error(), condition.TextStreak) {
			s.t.Errorf("promotion of a failing canary: %v", err)
		}
		s.expectOld(old)
		s.reportMessage(x, "")
		v := s.view()
		if c := CanariesOf(v.Service, v.Tasks, v.Nodes); c.Healthy != 2 || c.Wanted != 2 || time.Until(c.PromoteAt) != 5*time.Minute {
			s.t.Errorf("state: %+v", c)
		}
		time.Sleep(3 * time.Minute)
		s.newLeader()
		s.update(func(tx store.Tx) error { // nodes repeat their reports
			t := store.GetTask(tx, x.ID)
			t.Status.AppliedAt = timestamp(time.Now())
			return store.UpdateTask(tx, t)
		})
		time.Sleep(2*time.Minute - time.Second)
		s.expectOld(old)
		s.await(2*time.Second, "the old tasks beside them stop", func() bool { return s.images("v1") <= 2 })
		s.expectCompleted("v2", 4)
	}, labels(traits.LabelCanaries, "2", swarmspec.LabelPromoteAfter, "5m"))
}

func TestChangesWhileCanariesAreHeld(t *testing.T) {
	withCanaries(t, func(s *sim, _ []string) {
		s.image("v2")
		s.awaitHeld("v2", 1)
		s.change(scale(6))
		s.awaitServing("v1", 6)
		s.fail(s.servingOf("v1")[0])
		s.awaitServing("v1", 6)
		s.awaitHeld("v2", 1)
		s.change(labels(traits.LabelCanaries, "3", swarmspec.LabelCanaryTraffic, "none"))
		s.awaitHeld("v2", 3)
		if slices.ContainsFunc(s.servingOf("v2"), serving) {
			s.t.Errorf("a canary serves:\n%s", s.dump())
		}
		s.change(labels(traits.LabelCanaries, "2"))
		s.awaitHeld("v2", 2)
		for _, node := range []string{"n1", "n2", "n3"} { // moves old tasks and canaries alike
			s.availability(node, api.NodeAvailabilityDrain)
		}
		s.await(2*time.Minute, "the nodes are empty", func() bool { return len(slices.Compact(s.nodesOf())) == 1 && len(s.serving()) == 8 })
		s.awaitHeld("v2", 2)
		old := ids(s.servingOf("v1"))
		s.image("v3")
		s.awaitHeld("v3", 2)
		s.expectOld(old)
		if len(s.serving()) != 8 {
			s.t.Errorf("the canaries of v2 have stayed:\n%s", s.dump())
		}
		s.change(labels(traits.LabelCanaries, "0"))
		s.expectCompleted("v3", 6)
	}, labels(traits.LabelCanaries, "1"))
}

// A canary that is the only healthy task serves until another one does.
func TestSupersededCanaryKeepsServing(t *testing.T) {
	withCanaries(t, func(s *sim, _ []string) {
		for _, x := range s.serving() {
			s.reportMessage(x, "withdrawn: unhealthy")
		}
		s.image("v2")
		s.awaitHeld("v2", 1)
		s.image("v3")
		s.awaitServing("v2", 0)
		if s.images("v3") != 1 {
			s.t.Errorf("nothing serves:\n%s", s.dump())
		}
	}, labels(traits.LabelCanaries, "1"))
}
