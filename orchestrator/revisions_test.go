// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

// withRevisions runs a test on a start-first service of a stack that serves v1. Images named "bad..." crash.
func withRevisions(t *testing.T, action api.UpdateConfig_FailureAction, run func(s *sim)) {
	t.Helper()
	simulate(t, 2, func(s *sim) {
		s.rarePasses()
		s.setScript(byImage(map[string]func(*api.Task) script{"bad": failsAfter(time.Second), "bad2": failsAfter(time.Second)}))
		s.create(simSpec(2, func(spec *api.ServiceSpec) {
			spec.Update.Order, spec.Update.FailureAction = api.UpdateConfig_START_FIRST, action
			labels(dockerlabel.Stack, "shop")(spec)
		}))
		s.awaitServing("v1", 2)
		run(s)
	})
}

func (s *sim) revisions() (h revision.History) {
	s.store.View(func(tx store.ReadTx) { h = Revisions(tx, "web") })
	return h
}

// expectRevisions compares the images and outcomes of the revisions, and the image that a rollback would deploy.
func (s *sim) expectRevisions(want, previous string) {
	s.t.Helper()
	var got []string
	for _, r := range s.revisions() {
		got = append(got, fmt.Sprint(r.Spec.Task.GetContainer().Image, " ", r.Outcome))
	}
	target := "none"
	if spec := s.service().PreviousSpec; spec != nil {
		target = spec.Task.GetContainer().Image
	}
	if strings.Join(got, ", ") != want || target != previous {
		s.t.Fatalf("revisions %q with the target %s, want %q with %s:\n%s", got, target, want, previous, s.dump())
	}
}

func (s *sim) deployAgain() { s.change(func(*api.ServiceSpec) {}) }

func TestUnchangedSpecChangesNothing(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		again := func() {
			before := s.service()
			if s.deployAgain(); !reflect.DeepEqual(before, s.service()) {
				t.Fatalf("the service has changed from\n%v to\n%v", before, s.service())
			}
		}
		again()
		s.image("v2")
		s.awaitServing("v2", 1)
		again()
		s.expectCompleted("v2", 2)
		again()
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: "new"}
		})
		s.expectRevisions("v1 completed, v2 completed", "v1")
		s.rollback()
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.expectRevisions("v1 completed, v2 completed, v1 completed", "v2")
		if s.deployAgain(); s.service().UpdateStatus != nil {
			t.Error("a client would take the rollback for the outcome of its deploy")
		}
		s.expectRevisions("v1 completed, v2 completed, v1 completed", "v2")
	})
}

func TestUnchangedSpecOutsideAStackOnlyGetsAVersion(t *testing.T) {
	withTwo(t, nil, func(s *sim, _, _ *api.Task) {
		s.image("v2")
		s.expectCompleted("v2", 2)
		version, kept := s.service().SpecVersion.Index, s.serving()[0]
		if s.deployAgain(); s.service().SpecVersion.Index <= version {
			t.Errorf("the spec still has version %d", version)
		}
		s.expectKept(kept, time.Minute)
		s.expectRevisions("v1 completed, v2 completed", "v1")
	})
}

func TestUnchangedSpecOfATaskThatRanOnce(t *testing.T) {
	for _, completes := range []bool{true, false} {
		simulate(t, 1, func(s *sim) {
			s.setScript(func(*api.Task) script { return script{start: time.Second, lives: time.Second, complete: completes} })
			s.create(simSpec(1, func(spec *api.ServiceSpec) {
				spec.Task.Restart.Condition = api.RestartOnNone
				labels(dockerlabel.Stack, "shop")(spec)
			}))
			time.Sleep(time.Minute)
			if s.deployAgain(); (s.service().SpecVersion.Index == 0) != completes {
				t.Errorf("completes=%t: the spec has version %v", completes, s.service().SpecVersion)
			}
		})
	}
}

func TestOldNetworksServeExactlyDuringTheRollout(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		// serving counts the specs within the write, before the orchestrator can react.
		serving := func(change func(*api.ServiceSpec)) (n int) {
			s.update(func(tx store.Tx) error {
				svc := store.GetService(tx, "web")
				svc.PreviousSpec, svc.PreviousSpecVersion, svc.SpecVersion, svc.UpdateStatus = svc.Spec.Copy(), svc.SpecVersion, svc.Meta.Version.Copy(), nil
				change(&svc.Spec)
				err := StoreUpdate(tx, svc, api.UpdateServiceRequest_NONE, time.Now())
				n = len(swarmspec.Serving(svc))
				return err
			})
			return n
		}
		moved := serving(func(spec *api.ServiceSpec) { spec.Task.Networks = []*api.NetworkAttachmentConfig{{Target: "new"}} })
		scaled := serving(scale(3))
		superseded := serving(func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
		if old := s.service().PreviousSpec.Task.Networks; superseded != 2 || len(old) > 0 {
			t.Errorf("after a second update, %d specs serve and the previous one is in %v, want 2 and the default network", superseded, old)
		}
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		renewed := serving(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: "new"}
		})
		if moved != 2 || scaled != 2 || renewed != 1 {
			t.Errorf("%d, %d and %d specs serve, want 2, 2 and 1", moved, scaled, renewed)
		}
	})
}

func TestRollbackUndoesScaling(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		s.change(scale(3))
		s.awaitServing("v1", 3)
		s.deployAgain()
		s.rollback()
		s.awaitServing("v1", 2)
		s.expectRevisions("v1 completed", "v1")
	})
}

func TestRollbackSkipsAStop(t *testing.T) {
	stop := func(spec *api.ServiceSpec) {
		spec.GetReplicated().Replicas, spec.Annotations.Labels[facts.Label] = 0, "kept-2"
	}
	for started, want := range map[string]string{"v2": "v1", "v3": "v2"} {
		withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
			s.image("v2")
			s.awaitStatus(api.UpdateStatus_COMPLETED)
			s.change(stop)
			s.change(func(spec *api.ServiceSpec) {
				spec.GetReplicated().Replicas, spec.Task.GetContainer().Image = 2, started
				delete(spec.Annotations.Labels, facts.Label)
			})
			s.awaitServing(started, 2)
			s.rollback()
			s.awaitServing(want, 2)
		})
	}
}

func TestFailedRevisionIsNoTarget(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		s.image("bad")
		for _, next := range []func(){s.deployAgain, func() { s.change(scale(3)) }, s.deployAgain, func() { s.image("bad2") }} {
			s.awaitStatus(api.UpdateStatus_PAUSED)
			s.expectRevisions("v1 completed, bad failed", "v1")
			next()
		}
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.newLeader()
		s.rollback()
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.awaitServing("v1", 3)
		s.expectRevisions("v1 completed, bad failed, bad2 failed, v1 completed", "none")
		if why := s.revisions()[1].Reason; !strings.Contains(why, "non-zero exit") {
			t.Errorf("reason %q", why)
		}
	})
}

func TestIgnoredFailuresMakeNoStableRevision(t *testing.T) {
	withRevisions(t, api.UpdateConfig_CONTINUE, func(s *sim) {
		s.image("bad")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.change(scale(3))
		s.image("v3")
		s.expectCompleted("v3", 3)
		s.expectRevisions("v1 completed, bad failed, v3 completed", "v1")
	})
}

func TestFailureReturnsToTheStableRevision(t *testing.T) {
	for action, c := range map[api.UpdateConfig_FailureAction]struct {
		end                 api.UpdateStatus_UpdateState
		revisions, previous string
	}{
		api.UpdateConfig_ROLLBACK: {api.UpdateStatus_ROLLBACK_COMPLETED, "v1 completed, v2 superseded, bad failed, v1 completed", "none"},
		api.UpdateConfig_PAUSE:    {api.UpdateStatus_PAUSED, "v1 completed, v2 superseded, bad failed", "v1"},
	} {
		withRevisions(t, action, func(s *sim) {
			s.image("v2")
			s.awaitServing("v2", 1)
			s.image("bad")
			s.expectRevisions("v1 completed, v2 superseded, bad rolling out", "v2") // as in Docker
			s.awaitStatus(c.end)
			s.expectRevisions(c.revisions, c.previous)
		})
	}
}

func TestRevisionThatIsReplacedDuringItsRetryHasFailed(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		s.image("bad")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.deployAgain()
		s.image("v3")
		s.expectCompleted("v3", 2)
		s.expectRevisions("v1 completed, bad failed, v3 completed", "v1")
	})
}

func TestAbandonedRevisionIsNoTarget(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		s.setScript(byImage(map[string]func(*api.Task) script{"stuck": func(*api.Task) script { return script{start: -1} }}))
		s.image("stuck")
		time.Sleep(15 * time.Second)
		s.image("v3")
		s.expectCompleted("v3", 2)
		s.expectRevisions("v1 completed, stuck failed, v3 completed", "v1")
	})
}

func TestTasksCountForTheNewestRevisionThatTheyMatch(t *testing.T) {
	withRevisions(t, api.UpdateConfig_ROLLBACK, func(s *sim) {
		s.image("bad")
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.setScript(func(*api.Task) script { return script{start: -1} })
		s.image("stuck")
		time.Sleep(10 * time.Second)
		s.store.View(func(tx store.ReadTx) {
			if got := RunningTasks(tx, "web", Revisions(tx, "web")); !reflect.DeepEqual(got, map[uint64]uint64{3: 2}) {
				t.Errorf("running tasks by revision: %v", got)
			}
		})
	})
}

func TestRetryThatWorksCompletesTheRevision(t *testing.T) {
	withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
		s.image("bad")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.change(scale(3))
		s.setScript(good)
		time.Sleep(time.Minute)
		s.deployAgain()
		s.expectCompleted("bad", 3)
		s.expectRevisions("v1 completed, bad completed", "v1")
	})
}

func TestRestoredRevisionHasNoCanaries(t *testing.T) {
	withCanaries(t, func(s *sim, _ []string) {
		for _, image := range []string{"v2", "v3"} {
			s.image(image)
			s.awaitHeld(image, 1)
			s.mustPromote()
			s.expectCompleted(image, 4)
		}
		s.image("v4")
		s.awaitHeld("v4", 1)
		s.expectRevisions("v1 completed, v2 completed, v3 completed, v4 holding", "v3")
		first := s.revisions()[0].Spec
		s.update(func(tx store.Tx) error {
			svc := store.GetService(tx, "web")
			svc.PreviousSpec, svc.PreviousSpecVersion = svc.Spec.Copy(), svc.SpecVersion
			svc.Spec, svc.SpecVersion, svc.UpdateStatus = *first, svc.Meta.Version.Copy(), nil
			return StoreUpdate(tx, svc, revision.Restore, time.Now())
		})
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.awaitServing("v1", 4)
		s.expectRevisions("v1 completed, v2 completed, v3 completed, v4 superseded, v1 completed", "v3")
	}, labels(traits.LabelCanaries, "1"))
}

func TestReturningNodeGetsTheServingVersionDuringAHold(t *testing.T) {
	for name, c := range map[string]struct{ leave, back func(*sim) }{
		"down":    {func(s *sim) { s.down("n2") }, func(s *sim) { s.up("n2") }},
		"drained": {func(s *sim) { s.availability("n2", api.NodeAvailabilityDrain) }, func(s *sim) { s.availability("n2", api.NodeAvailabilityActive) }},
	} {
		t.Run(name, func(t *testing.T) {
			withCanaries(t, func(s *sim, _ []string) {
				c.leave(s)
				time.Sleep(2 * view.DefaultDrainDeadline)
				s.image("v2")
				s.awaitHeld("v2", 3)
				c.back(s)
				s.awaitServing("v1", 4)
				s.awaitHeld("v2", 4)
			}, global, labels(traits.LabelCanaries, "all", swarmspec.LabelCanaryTraffic, "none"))
		})
	}
}

func (s *sim) scaleTo(replicas uint64) {
	s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = replicas })
}

func TestRollbackKeepsScalingSinceTheStableRevision(t *testing.T) {
	for name, rollBack := range map[string]func(*sim){
		"manual": func(s *sim) { s.rollback() },
		"automatic": func(s *sim) {
			s.change(func(spec *api.ServiceSpec) {
				spec.Task.GetContainer().Image, spec.Update.FailureAction = "bad2", api.UpdateConfig_ROLLBACK
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withRevisions(t, api.UpdateConfig_PAUSE, func(s *sim) {
				s.image("bad")
				s.awaitStatus(api.UpdateStatus_PAUSED)
				s.scaleTo(5)
				s.awaitServing("v1", 5)
				rollBack(s)
				s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
				if got := s.service().Spec.GetReplicated().Replicas; got != 5 {
					s.t.Errorf("%d replicas after the rollback, want 5", got)
				}
			})
		})
	}
}

func TestRevisionWithoutTasksIsNotStable(t *testing.T) {
	withRevisions(t, api.UpdateConfig_ROLLBACK, func(s *sim) {
		s.scaleTo(0)
		time.Sleep(time.Minute)
		s.image("bad")
		time.Sleep(time.Minute)
		s.expectRevisions("v1 completed, bad not run", "v1")
		s.scaleTo(3)
		time.Sleep(1500 * time.Millisecond)
		s.image("bad2")
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.awaitServing("v1", 3)
	})
}

func TestUpdateOfATaskThatRunsOnceCompletes(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: time.Millisecond, complete: true} })
		s.create(simSpec(2, func(spec *api.ServiceSpec) { spec.Task.Restart = runsOnce.Copy() }))
		time.Sleep(time.Minute)
		s.change(forceRun)
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.expectRevisions("v1 completed, v1 completed", "v1")
	})
}
