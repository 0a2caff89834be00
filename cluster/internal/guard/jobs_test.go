// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/dockerlabel"
)

func TestWhenJobRunsAgain(t *testing.T) {
	unchanged := func(*api.ServiceSpec) {}
	for name, c := range map[string]struct {
		stack  string
		state  api.TaskState
		change func(*api.ServiceSpec)
		again  bool
	}{
		"completed":       {"shop", api.TaskStateCompleted, unchanged, false},
		"running":         {"shop", api.TaskStateRunning, unchanged, false},
		"failed":          {"shop", api.TaskStateFailed, unchanged, true},
		"outside a stack": {"", api.TaskStateCompleted, unchanged, true},
		"forced":          {"shop", api.TaskStateCompleted, func(s *api.ServiceSpec) { s.Task.ForceUpdate++ }, true},
		"new image":       {"shop", api.TaskStateCompleted, func(s *api.ServiceSpec) { s.Task.GetContainer().Image = "shop:2" }, true},
		"new credentials": {"shop", api.TaskStateCompleted, func(s *api.ServiceSpec) {
			s.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: "new"}
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := store.NewMemoryStore(nil)
			defer s.Close()
			job := &api.Service{ID: "job", SpecVersion: &api.Version{}, JobStatus: &api.JobStatus{}, Spec: api.ServiceSpec{
				Annotations: api.Annotations{Name: "migrate", Labels: map[string]string{dockerlabel.Stack: c.stack}},
				Mode:        &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}},
				Task: api.TaskSpec{
					Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "shop:1"}},
					Restart: &api.RestartPolicy{Condition: api.RestartOnNone},
				},
			}}
			task := &api.Task{ID: "t", ServiceID: "job", Spec: job.Spec.Task, JobIteration: &api.Version{}, DesiredState: api.TaskStateCompleted, Status: api.TaskStatus{State: c.state}}
			if err := s.Update(func(tx store.Tx) error {
				if err := store.CreateService(tx, job); err != nil {
					return err
				}
				return store.CreateTask(tx, task)
			}); err != nil {
				t.Fatal(err)
			}
			spec := job.Spec.Copy()
			c.change(spec)
			l := limited{swarmKitControl(s, nil), s, newTurns()}
			if _, err := l.UpdateService(t.Context(), &api.UpdateServiceRequest{ServiceID: "job", ServiceVersion: &job.Meta.Version, Spec: spec}); err != nil {
				t.Fatal(err)
			}
			s.View(func(tx store.ReadTx) { job = store.GetService(tx, "job") })
			if again := job.JobStatus.JobIteration.Index > 0; again != c.again {
				t.Errorf("runs again: %v", again)
			}
			if got, want := job.Spec.Task.GetContainer().PullOptions.String(), spec.Task.GetContainer().PullOptions.String(); got != want {
				t.Errorf("credentials are %s, want %s", got, want)
			}
		})
	}
}
