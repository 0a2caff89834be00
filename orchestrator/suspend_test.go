// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/view"
)

func isSuspendedTask(t *api.Task) bool { return taskstate.Suspended(t.Annotations.Labels) }

// stopKeeping writes what `satl compose stop` does, and lets the nodes hold the suspended tasks.
func (s *sim) stopKeeping() {
	s.change(func(spec *api.ServiceSpec) {
		spec.Annotations.Labels = map[string]string{facts.Label: "kept-2"}
		spec.Mode = &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{}}
	})
	s.await(time.Minute, "all tasks are suspended", func() bool {
		return !slices.ContainsFunc(s.tasks(), func(t *api.Task) bool { return !isSuspendedTask(t) })
	})
	for _, t := range s.serving() {
		s.stopContainer(t)
	}
}

func TestStopKeepsTasks(t *testing.T) {
	onRelease := func(version string) func(*sim) {
		return func(s *sim) {
			s.node("n1", func(n *api.Node) { n.Description.Engine = &api.EngineDescription{EngineVersion: version} })
		}
	}
	nothing := func(*sim) {}
	for name, c := range map[string]struct {
		before, meanwhile func(*sim)
		image             string
		replicas          uint64
		resumed           int
	}{
		"unchanged":                    {nothing, nothing, "v1", 2, 2},
		"under a new leader":           {nothing, (*sim).newLeader, "v1", 2, 2},
		"with more replicas":           {nothing, nothing, "v1", 3, 2},
		"with fewer replicas":          {nothing, nothing, "v1", 1, 1},
		"with no replicas":             {nothing, nothing, "v1", 0, 0},
		"with a new image":             {nothing, nothing, "v2", 2, 0},
		"after a drain":                {nothing, func(s *sim) { s.drain("n1") }, "v1", 2, 1},
		"on a node of release 0.7.0":   {onRelease("0.7.0"), nothing, "v1", 2, 1},
		"on a node of a later release": {onRelease("0.10.0"), nothing, "v1", 2, 2},
		"after a drain that has ended": {nothing, func(s *sim) {
			s.drain("n1")
			if d := s.drainOf("n1"); len(d.Tasks) > 0 {
				s.t.Errorf("the drain waits for %v", d.Tasks)
			}
			time.Sleep(2 * view.DefaultDrainDeadline)
			s.availability("n1", api.NodeAvailabilityActive)
		}, "v1", 2, 2},
		"after the loss of a node that has returned": {nothing, func(s *sim) {
			s.down("n1")
			time.Sleep(time.Hour)
			s.up("n1")
		}, "v1", 2, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.create(simSpec(2, func(*api.ServiceSpec) {}))
				s.awaitServing("v1", 2)
				s.await(time.Minute, "each node has a task", func() bool { return s.perNode("n1", "n2") == "n1:1 n2:1 " })
				old := s.tasks()
				c.before(s)
				s.stopKeeping()
				c.meanwhile(s)
				time.Sleep(time.Hour)
				if kept := s.tasks(); len(kept) != len(old) {
					s.t.Fatalf("the stopped service has %d tasks\n%s", len(kept), s.dump())
				}

				s.change(func(spec *api.ServiceSpec) {
					spec.Annotations.Labels, spec.Task.GetContainer().Image = nil, c.image
					spec.Mode = &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}}
				})
				s.await(time.Minute, "no task is suspended", func() bool { return !slices.ContainsFunc(s.tasks(), isSuspendedTask) })
				resumed := slices.DeleteFunc(s.tasks(), func(t *api.Task) bool {
					return t.DesiredState != api.TaskStateRunning || !slices.ContainsFunc(old, func(o *api.Task) bool { return o.ID == t.ID })
				})
				if len(resumed) != c.resumed {
					s.t.Fatalf("%d tasks have resumed, want %d\n%s", len(resumed), c.resumed, s.dump())
				}
				for _, t := range resumed {
					s.reportMessage(t, "")
				}
				s.awaitServing(c.image, int(c.replicas))
			})
		})
	}
}

func TestSuspendedTaskKeepsTheStartOrder(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, func(*api.ServiceSpec) {}))
		s.awaitServing("v1", 1)
		s.stopKeeping()
		s.change(func(spec *api.ServiceSpec) {
			spec.Annotations.Labels = map[string]string{depends.LabelAfter: "db"}
			spec.Mode = &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 1}}
		})
		time.Sleep(time.Hour)
		kept := s.theTask()
		if !isSuspendedTask(kept) || !slices.Equal(taskstate.Of(kept).Awaits, []string{"db"}) {
			s.t.Fatalf("the task does not wait for db\n%s", s.dump())
		}
		s.deployOther("db", "v1")
		s.await(time.Minute, "the task resumes", func() bool { return !isSuspendedTask(s.theTask()) })
	})
}
