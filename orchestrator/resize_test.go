// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/specs"
)

func resources(limit, reservation int64) *api.ResourceRequirements {
	return &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: limit}, Reservations: &api.Resources{MemoryBytes: reservation}}
}

// TestResize changes limits and reservations of running tasks, which stay, unless their node has no room.
func TestResize(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		for _, id := range []string{"n1", "n2"} {
			s.node(id, func(n *api.Node) { n.Description.Resources = &api.Resources{MemoryBytes: 1000} })
		}
		s.create(simSpec(4, func(spec *api.ServiceSpec) { spec.Task.Resources = resources(200, 100) }))
		s.awaitServing("v1", 4)
		before := ids(s.serving())
		resized := func(limit int64) bool {
			return !slices.ContainsFunc(s.serving(), func(t *api.Task) bool { return t.Spec.Resources.Limits.MemoryBytes != limit })
		}
		for _, r := range []*api.ResourceRequirements{resources(300, 100), resources(500, 500), resources(100, 50)} {
			s.change(func(spec *api.ServiceSpec) { spec.Task.Resources = r })
			s.await(time.Minute, "the tasks have other limits", func() bool { return resized(r.Limits.MemoryBytes) })
			time.Sleep(time.Hour)
			if got := ids(s.serving()); !slices.Equal(got, before) {
				t.Fatalf("other tasks with %v: %v, want %v", r, got, before)
			}
		}

		// The scheduler counts what the tasks reserve now: 450 of 1000 bytes are free on each node after this.
		s.change(func(spec *api.ServiceSpec) { spec.Task.Resources = resources(300, 275) })
		s.await(time.Minute, "the tasks have other limits", func() bool { return resized(300) })
		s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 7 })
		time.Sleep(time.Hour)
		if n := len(s.serving()); n != 6 {
			t.Errorf("%d tasks fit, want 6\n%s", n, s.dump())
		}

		// A new image replaces the tasks, with or without other limits.
		s.change(func(spec *api.ServiceSpec) {
			spec.GetReplicated().Replicas, spec.Task.Resources, spec.Task.GetContainer().Image = 2, resources(50, 50), "v2"
		})
		s.awaitServing("v2", 2)
	})
}

// TestRefusedLimits lowers a limit below what two of three tasks use. They are replaced in a rollout, whose
// failure stops it before it reaches the second.
func TestRefusedLimits(t *testing.T) {
	for name, c := range map[string]struct {
		action api.UpdateConfig_FailureAction
		fits   bool // new tasks run with the limit
		state  api.UpdateStatus_UpdateState
		limits []int64 // of the serving tasks, sorted
		kept   int     // tasks from before the update
	}{
		"completed":   {api.UpdateConfig_PAUSE, true, api.UpdateStatus_COMPLETED, []int64{50, 50, 50}, 1},
		"paused":      {api.UpdateConfig_PAUSE, false, api.UpdateStatus_PAUSED, []int64{50, 200}, 2},
		"rolled back": {api.UpdateConfig_ROLLBACK, false, api.UpdateStatus_ROLLBACK_COMPLETED, []int64{200, 200, 200}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.create(simSpec(3, func(spec *api.ServiceSpec) {
					spec.Task.Resources = resources(200, 0)
					spec.Update = &api.UpdateConfig{Parallelism: 1, FailureAction: c.action}
				}))
				s.awaitServing("v1", 3)
				before := ids(s.serving())
				s.setScript(func(t *api.Task) script {
					if !c.fits && specs.Limits(&t.Spec).MemoryBytes == 50 {
						return script{start: -1, lives: time.Second, err: "out of memory", code: 137}
					}
					return good(t)
				})
				s.change(func(spec *api.ServiceSpec) { spec.Task.Resources = resources(50, 0) })
				s.await(time.Minute, "the tasks are resized", func() bool {
					return !slices.ContainsFunc(s.serving(), func(t *api.Task) bool { return specs.Limits(&t.Spec).MemoryBytes != 50 })
				})
				for _, id := range before[:2] {
					s.update(func(tx store.Tx) error {
						t := store.GetTask(tx, id)
						t.Status.Err = condition.TextLimitsRefused + "too low"
						return store.UpdateTask(tx, t)
					})
				}
				time.Sleep(5 * time.Minute)
				var limits []int64
				kept := 0
				for _, t := range s.serving() {
					limits = append(limits, specs.Limits(&t.Spec).MemoryBytes)
					if slices.Contains(before, t.ID) {
						kept++
					}
				}
				slices.Sort(limits)
				if u := s.service().UpdateStatus; u == nil || u.State != c.state || !slices.Equal(limits, c.limits) || kept != c.kept {
					t.Errorf("%s, limits %v, %d tasks kept; want %+v\n%s", s.status(), limits, kept, c, s.dump())
				}
			})
		})
	}
}
