// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
	"satld/test/testutil"
)

var (
	schedules = flag.Int("schedules", 200, "how many random schedules to simulate")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first of them")
)

// TestRandomSchedules takes hundreds of clusters through updates, rollbacks,
// canaries, migrations, scaling, failures with back-off, outages of required services, lost
// nodes, lost writes and changes of leader. The watcher
// checks the invariants after every commit. At the end the service must match
// its spec, with nothing left to plan.
func TestRandomSchedules(t *testing.T) {
	testutil.SkipUnderRace(t, "SwarmKit's scheduler writes to tasks that it shares with the store")
	testutil.Slow(t, "simulates hundreds of clusters")
	for seed := *firstSeed; seed < *firstSeed+uint64(*schedules); seed++ {
		ok := t.Run(fmt.Sprint("seed", seed), func(t *testing.T) {
			simulate(t, 3, func(s *sim) {
				if seed%4 == 0 {
					s.withJob(api.RestartPolicy{Condition: api.RestartPolicy_RestartCondition(seed / 4 % 2), MaxAttempts: 1})
				}
				s.randomSchedule(rand.New(rand.NewPCG(seed, 11)))
			})
		})
		if !ok {
			t.Logf("repeat with: go test ./orchestrator -run TestRandomSchedules -schedules 1 -seed %d", seed)
			return
		}
	}
}

func pick[T any](rng *rand.Rand, of ...T) T { return of[rng.IntN(len(of))] }

func randomConfig(rng *rand.Rand, order api.UpdateConfig_UpdateOrder) *api.UpdateConfig {
	return &api.UpdateConfig{
		Parallelism:     pick(rng, uint64(0), 1, 1, 2),
		Delay:           pick(rng, 0, 0, 3*time.Second),
		Monitor:         pick(rng, nil, seconds(0), seconds(2), seconds(8)),
		FailureAction:   pick(rng, api.UpdateConfig_PAUSE, api.UpdateConfig_ROLLBACK, api.UpdateConfig_ROLLBACK, api.UpdateConfig_CONTINUE),
		MaxFailureRatio: pick(rng, float32(0), 0, 0.3),
		Order:           order,
	}
}

func randomSpec(rng *rand.Rand) api.ServiceSpec {
	return simSpec(uint64(1+rng.IntN(6)), func(spec *api.ServiceSpec) {
		order := pick(rng, api.UpdateConfig_STOP_FIRST, api.UpdateConfig_START_FIRST)
		spec.Update, spec.Rollback = randomConfig(rng, order), randomConfig(rng, order)
		withRestarts(pick(rng, uint64(0), 0, 1, 3), rng.IntN(4), pick(rng, 0, 0, 30))(spec)
		spec.Task.Restart.Condition = pick(rng, api.RestartOnAny, api.RestartOnAny, api.RestartOnFailure)
		switch rng.IntN(8) {
		case 0, 1:
			global(spec)
		case 2, 3:
			spec.Annotations.Labels = map[string]string{LabelRebalance: "true"}
		}
		if rng.IntN(4) == 0 {
			withVolume(spec)
		}
		if rng.IntN(3) == 0 && spec.Task.Restart.Delay.Seconds > 0 {
			labels(restart.LabelMaxDelay, "30s", restart.LabelResetAfter, "10s")(spec)
		}
		if rng.IntN(5) < 2 {
			randomCanaries(rng)(spec)
			if rng.IntN(2) == 0 {
				labels(swarmspec.LabelPromoteAfter, "10s")(spec)
			}
		}
	})
}

func randomCanaries(rng *rand.Rand) func(*api.ServiceSpec) {
	return labels(traits.LabelCanaries, pick(rng, "1", "2", "all"), swarmspec.LabelCanaryTraffic, pick(rng, "share", "none"))
}

// randomScript returns the script of a task whose image has a quality: 0 is
// good, 1 fails now and then, 2 always fails.
func randomScript(rng *rand.Rand, quality int) script {
	s := script{
		prepare: time.Duration(rng.IntN(3000)) * time.Millisecond, start: time.Duration(rng.IntN(4000)) * time.Millisecond,
		stop: time.Duration(rng.IntN(5000)) * time.Millisecond, err: "task: non-zero exit (1)", code: 1,
	}
	if quality == 0 || quality == 1 && rng.IntN(3) > 0 {
		return s
	}
	switch rng.IntN(5) {
	case 0:
		s.reject = "No such image"
	case 1:
		s.start, s.lives = -1, time.Duration(1+rng.IntN(10))*time.Second
	case 2:
		s.start = -1 // never
	case 3:
		s.lives, s.complete = time.Duration(rng.IntN(20))*time.Second, true
	default:
		s.lives = time.Duration(1+rng.IntN(20)) * time.Second
	}
	return s
}

func (s *sim) randomSchedule(rng *rand.Rand) {
	s.rarePasses()
	quality := map[string]int{}
	var agents, faults = rand.New(rand.NewPCG(rng.Uint64(), 1)), rand.New(rand.NewPCG(rng.Uint64(), 2))
	outage := false // of a required service: tasks that start during it fail
	s.setScript(func(t *api.Task) script {
		if outage {
			return script{start: pick(agents, -1, time.Second), lives: 2 * time.Second, err: "task: non-zero exit (1)" + excuse, code: 1}
		}
		return randomScript(agents, quality[imageOf(t)])
	})
	setOutage := func(on bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		outage = on
	}
	spec, job := randomSpec(rng), s.migrations.Load()
	if job != nil {
		inStack("v1")(&spec)
		s.writeJob("v1")
	}
	s.create(spec)
	s.prop.mu.Lock()
	s.prop.fault = func() int {
		switch n := faults.IntN(100); {
		case n < 2:
			return 1
		case n < 4:
			return 2
		}
		return 0
	}
	s.prop.mu.Unlock()
	nodes := []string{"n1", "n2", "n3"}
	images := 1
	for range 5 + rng.IntN(15) {
		time.Sleep(time.Duration(rng.IntN(15000)) * time.Millisecond)
		switch rng.IntN(17) {
		case 0, 1, 2:
			images++
			name := fmt.Sprint("v", images)
			s.mu.Lock()
			quality[name] = rng.IntN(3)
			s.mu.Unlock()
			if job != nil && rng.IntN(3) == 0 {
				job.broken.Store(name, true)
			}
			s.deploy(rng, name)
		case 3:
			s.change(func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
		case 4:
			s.rollback()
		case 5:
			s.change(func(spec *api.ServiceSpec) {
				if r := spec.GetReplicated(); r != nil {
					r.Replicas = uint64(rng.IntN(7))
				}
			})
		case 6:
			if serving := s.serving(); len(serving) > 0 {
				s.fail(pick(rng, serving...))
			}
		case 7:
			s.down(pick(rng, nodes...))
		case 8:
			s.up(pick(rng, nodes...))
		case 9:
			s.availability(pick(rng, nodes...), pick(rng, api.NodeAvailabilityActive, api.NodeAvailabilityDrain, api.NodeAvailabilityPause))
		case 10:
			s.newLeader()
		case 11:
			s.stopOrchestrator()
			time.Sleep(time.Duration(rng.IntN(8000)) * time.Millisecond)
			s.startOrchestrator()
		case 12:
			s.hold(pick(rng, append(nodes, "")...))
		case 13, 14:
			_ = s.promote() // may be refused
		case 15:
			if s.service().Spec.Annotations.Labels[traits.LabelCanaries] != "" {
				s.change(randomCanaries(rng))
			}
		case 16:
			setOutage(rng.IntN(3) > 0)
		}
	}
	setOutage(false)
	s.hold("")
	s.prop.mu.Lock()
	s.prop.fault = nil
	s.prop.mu.Unlock()
	for _, n := range nodes {
		s.up(n)
		s.availability(n, api.NodeAvailabilityActive)
	}
	if job != nil {
		s.newLeader() // SwarmKit does not repeat the writes for a job that were lost
	}
	// The service settles by itself: paused, or at its spec with whatever can
	// run. A rollout whose new tasks do not serve waits at the last old one.
	s.await(2*time.Hour, "rest", func() bool {
		r := snapshot.New(s.view(), time.Now())
		if view.NeverStarted(r.View, "migrate") && len(r.Held) > 0 {
			return true
		}
		stalled := func(p *snapshot.Progress) bool {
			return len(intent.Replace{Cause: cause.Update, Slot: p.Slot, Old: p.Old, Next: p.New}.Refusals(r)) > 0
		}
		if slices.ContainsFunc(r.Progress(), stalled) && !slices.ContainsFunc(r.Progress(), func(p *snapshot.Progress) bool { return p.Unfinished() && !stalled(p) }) {
			return true
		}
		return s.status() != "UPDATING" && s.status() != "ROLLBACK_STARTED" || rolloutstate.Of(s.service().UpdateStatus).Phase == rolloutstate.StartingCanaries
	})
	s.deploy(rng, "final")
	wanted := 3
	s.await(30*time.Minute, "the last update is complete", func() bool {
		if rolloutstate.Of(s.service().UpdateStatus).Phase == rolloutstate.AwaitingPromotion {
			_ = s.promote() // refused while a canary moves
		}
		if r := s.service().Spec.GetReplicated(); r != nil {
			wanted = int(r.Replicas)
		}
		return s.images("final") == wanted && len(s.serving()) == wanted && (wanted == 0 || s.status() == "COMPLETED")
	})
	time.Sleep(10 * time.Minute) // tasks may move to nodes that have returned
	synctest.Wait()
	if v := s.view(); len(s.serving()) != wanted {
		s.t.Errorf("%d tasks are serving, want %d\n%s", len(s.serving()), wanted, s.dump())
	} else if changes := Plan(v, time.Now()).Changes; len(changes) > 0 {
		s.t.Errorf("there are still changes to plan: %+v\n%s", changes, s.dump())
	}
	s.checkViolations()
	if s.t.Failed() {
		s.t.Log(s.dump())
	}
}
