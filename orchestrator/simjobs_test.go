// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/snapshot"
)

// migrations is the job "migrate" of a simulated stack.
type migrations struct {
	restart api.RestartPolicy
	broken  sync.Map // images whose migration fails
	allowed sync.Map // images that the service may run
}

// withJob lets the simulation run jobs. Their tasks take 10 s.
func (s *sim) withJob(restart api.RestartPolicy) {
	s.migrations.Store(&migrations{restart: restart})
}

func (m *migrations) script(t *api.Task) script {
	_, broken := m.broken.Load(imageOf(t))
	return script{lives: 10 * time.Second, complete: !broken, err: "task: non-zero exit (3)", code: 3}
}

// inStack sets the image and the labels that `stack deploy` sets.
func inStack(image string) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) {
		spec.Task.GetContainer().Image = image
		labels(dockerlabel.Stack, "shop", revision.LabelStackImage, image)(spec)
		if spec.Annotations.Name == "web" {
			labels(depends.LabelAfter, "migrate")(spec)
		}
	}
}

// writeJob creates or updates the job as the control API does.
func (s *sim) writeJob(image string) {
	s.update(func(tx store.Tx) error {
		job := store.GetService(tx, "job")
		if job == nil {
			return store.CreateService(tx, &api.Service{ID: "job", SpecVersion: &api.Version{}, JobStatus: &api.JobStatus{}, Spec: simSpec(0, func(spec *api.ServiceSpec) {
				spec.Annotations.Name, spec.Task.Restart = "shop_migrate", s.migrations.Load().restart.Copy()
				spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 1, TotalCompletions: 1}}
				inStack(image)(spec)
			})})
		}
		return updateJob(tx, job, api.UpdateServiceRequest_NONE, inStack(image))
	})
}

// updateJob changes a copy of a stored job as the control API does.
func updateJob(tx store.Tx, job *api.Service, kind api.UpdateServiceRequest_Rollback, change func(*api.ServiceSpec)) error {
	job.PreviousSpec, job.PreviousSpecVersion = job.Spec.Copy(), job.SpecVersion
	change(&job.Spec)
	job.SpecVersion, job.UpdateStatus = job.Meta.Version.Copy(), nil
	job.JobStatus.JobIteration.Index++
	job.JobStatus.LastExecution = timestamp(time.Now())
	return StoreUpdate(tx, job, kind, time.Now())
}

// deploy updates the image of the service, and that of the job if there is one, in any order.
func (s *sim) deploy(rng *rand.Rand, image string) {
	if s.migrations.Load() == nil {
		s.image(image)
		return
	}
	writes := []func(){func() { s.writeJob(image) }, func() { s.change(inStack(image)) }}
	first := rng.IntN(2)
	writes[first]()
	time.Sleep(time.Duration(rng.IntN(3000)) * time.Millisecond)
	writes[1-first]()
}

// migrated checks that no image replaces another one before its migration has completed, except in a rollback.
func (w *watcher) migrated(s *snapshot.Snapshot, after map[string]*api.Task) {
	m := w.s.migrations.Load()
	if m == nil {
		return
	}
	w.s.store.View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOf(tx, "job") {
			if t.Status.State == api.TaskStateCompleted {
				m.allowed.Store(imageOf(t), true)
			}
		}
	})
	started := false
	for _, t := range w.before {
		started = started || t.DesiredState == api.TaskStateRunning
	}
	if image := s.Service.Spec.Task.GetContainer().Image; s.Rollout.IsRollback() || !started {
		m.allowed.Store(image, true)
	}
	for _, t := range after {
		if _, ok := m.allowed.Load(imageOf(t)); !ok && w.before[t.ID] == nil {
			w.violation("task %s was created before the migration of %s had completed", t.ID, imageOf(t))
		}
	}
}
