// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
)

// TestStartOrder starts a service of a stack after its database.
func TestStartOrder(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		labels := map[string]string{dockerlabel.Stack: "shop", depends.LabelAfter: "db"}
		s.create(simSpec(2, func(spec *api.ServiceSpec) { spec.Annotations.Labels = labels }))
		s.await(10*time.Second, "the tasks are prepared and say why they wait", func() bool {
			ready := 0
			for _, x := range s.tasks() {
				if x.Status.State == api.TaskStateReady && DelayText(x, time.Now()) == "waits until healthy: db" {
					ready++
				}
			}
			return ready == 2
		})
		s.image("v2") // an update does not end the wait
		time.Sleep(time.Hour)
		if n := len(s.serving()); n > 0 {
			t.Fatalf("%d tasks started before the database\n%s", n, s.dump())
		}

		db := simSpec(1, func(spec *api.ServiceSpec) { spec.Annotations.Name = "shop_db" })
		s.update(func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: "db", Spec: db, SpecVersion: &api.Version{}})
		})
		s.await(time.Minute, "the tasks start", func() bool { return len(s.serving()) == 2 })

		// While one task runs, others do not wait for the database.
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "db") })
		s.fail(s.serving()[0])
		s.await(time.Minute, "the failed task restarts", func() bool { return len(s.serving()) == 2 })
		s.checkViolations()
	})
}

// A Compose project's migration is no job, but must not meet a database that the same deploy restarts either.
func TestMigrationServiceWaitsForTheRestartOfItsDatabase(t *testing.T) {
	for _, condition := range []api.RestartPolicy_RestartCondition{api.RestartOnNone, api.RestartOnFailure} {
		simulate(t, 2, func(s *sim) {
			s.setScript(func(t *api.Task) script {
				if t.ServiceID == "db" {
					return script{start: time.Minute}
				}
				return script{start: time.Second, lives: time.Second, complete: true}
			})
			db := simSpec(1, func(spec *api.ServiceSpec) { spec.Annotations.Name = "db" })
			s.update(func(tx store.Tx) error {
				return store.CreateService(tx, &api.Service{ID: "db", Spec: db, SpecVersion: &api.Version{}})
			})
			s.create(simSpec(1, func(spec *api.ServiceSpec) {
				spec.Annotations.Labels, spec.Task.Restart = map[string]string{depends.LabelAfter: "db"}, &api.RestartPolicy{Condition: condition}
			}))
			ran := func(image string) func() bool {
				return func() bool {
					return slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return imageOf(x) == image && x.Status.State == api.TaskStateCompleted })
				}
			}
			s.await(5*time.Minute, "the first migration runs", ran("v1"))

			s.update(func(tx store.Tx) error {
				db := store.GetService(tx, "db")
				db.PreviousSpec, db.PreviousSpecVersion, db.SpecVersion = db.Spec.Copy(), db.SpecVersion, db.Meta.Version.Copy()
				db.Spec.Task.GetContainer().Image = "v2"
				return StoreUpdate(tx, db, deploys, time.Now())
			})
			s.image("v2")
			if took := s.await(5*time.Minute, "the second migration runs", ran("v2")); took < time.Minute {
				t.Errorf("with the condition %s, it ran after %v, before the database was back\n%s", condition, took, s.dump())
			}
		})
	}
}

func TestHealthy(t *testing.T) {
	running := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning}}
	withdrawn := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning, Err: "withdrawn: unhealthy"}}
	completed := &api.Task{Status: api.TaskStatus{State: api.TaskStateCompleted}, SpecVersion: &api.Version{}, JobIteration: &api.Version{}}
	other := completed.Copy()
	other.Slot = 1
	working := other.Copy()
	working.Status.State = api.TaskStateRunning
	service := serviceOf(2)
	service.SpecVersion = &api.Version{}
	job := serviceOf(1)
	job.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 2}}
	job.JobStatus = &api.JobStatus{}
	again := job.Copy()
	again.JobStatus.JobIteration.Index = 1
	for _, c := range []struct {
		name    string
		service *api.Service
		tasks   []*api.Task
		want    bool
	}{
		{"no tasks", service, nil, false},
		{"one of two serves", service, []*api.Task{running}, true},
		{"unhealthy", service, []*api.Task{withdrawn}, false},
		{"one of two completed", service, []*api.Task{completed}, false},
		{"all completed", service, []*api.Task{completed, completed}, true},
		{"job not complete", job, []*api.Task{completed}, false},
		{"job complete", job, []*api.Task{completed, other}, true},
		{"job runs", job, []*api.Task{completed, working}, false},
		{"job runs again", again, []*api.Task{completed, other}, false},
	} {
		if got := len(awaited(t, serviceOf(1), c.service, c.tasks...)) == 0; got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
