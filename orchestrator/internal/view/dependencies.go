// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// readDependencies sets Awaits and Jobs.
func (v *View) readDependencies() {
	after := depends.After(v.Service.Spec.Annotations.Labels)
	if len(after) > 0 {
		v.Jobs = map[string]JobRun{}
	}
	for _, name := range after {
		if !v.readDependency(name) {
			v.Awaits = append(v.Awaits, name)
		}
	}
}

// readDependency reports whether the service may start after another one. It records the run of a job.
func (v *View) readDependency(name string) (ready bool) {
	other := Named(*v, name)
	if other == nil {
		v.Jobs[name] = JobRun{}
		return false
	}
	tasks := slices.Collect(storepeek.EachTaskOf(v.Tx, other.ID))
	if other.JobStatus != nil {
		run := RunOf(other, tasks)
		v.Jobs[name] = run
		return run.Complete && !run.givenUpFor(v.Service) || run.Failed() && migratedEarlier(v.Service, other, tasks)
	}
	// No service starts after a task that is about to end with its machine.
	tasks = slices.DeleteFunc(tasks, func(t *api.Task) bool {
		return task.Occupies(t) && swarmspec.ShutsDown(storepeek.Node(v.Tx, t.NodeID))
	})
	if !specs.Managed(v.Service) || specs.EndsByDesign(v.Service, v.Tasks) {
		tasks = outlasting(v.Tx, other, tasks)
	}
	return healthy(other, tasks)
}

// Named returns the service that the one of a view refers to by a name, or nil. In a stack, the name needs no prefix.
func Named(v View, name string) *api.Service {
	exists := func(name string) bool { return storepeek.ServiceNamed(v.Tx, name) != nil }
	return storepeek.ServiceNamed(v.Tx, swarmspec.InStack(v.Service.Spec.Annotations.Labels[dockerlabel.Stack], name, exists))
}

// healthy reports whether others may start after a service: a task of it serves, or all its tasks have completed.
func healthy(service *api.Service, tasks []*api.Task) bool {
	if slices.ContainsFunc(tasks, condition.Serving) {
		return true
	}
	completed := uint64(0)
	for _, t := range tasks {
		if t.Status.State == api.TaskStateCompleted && specs.SameVersion(specs.VersionOf(t, new(taskstate.Of(t))), service.SpecVersion) {
			completed++
		}
	}
	wanted := uint64(1)
	if swarm.IsReplicatedService(service) {
		wanted = service.Spec.GetReplicated().Replicas
	}
	return completed > 0 && completed >= wanted
}

// outlasting returns the tasks of a service that its present update will not stop. A migration must not
// connect to a database that the same deploy is about to restart.
func outlasting(tx store.ReadTx, service *api.Service, tasks []*api.Task) []*api.Task {
	state := rolloutstate.Of(service.UpdateStatus)
	updates := state.Phase == rolloutstate.NotBegun || state.Active()
	overlaps := specs.RolloutConfig(service).StartFirst || specs.WantsCanaries(&service.Spec)
	stopsFirst := !overlaps || traits.OfService(&service.Spec, tasks...).MustStopFirst()
	interrupts := updates && stopsFirst
	return slices.DeleteFunc(tasks, func(t *api.Task) bool {
		if task.Ended(t) {
			return false
		}
		replaced := interrupts && specs.IsOutdated(t, service, storepeek.Node(tx, t.NodeID))
		return task.ToldToStop(t) || replaced
	})
}

// Runs reports whether a task of a service runs, and is not about to end with its machine.
func Runs(v View) bool {
	return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && !task.MarkedForRemoval(t) && !swarmspec.ShutsDown(v.Nodes[t.NodeID])
	})
}

// HeldBy returns the services that a service without a running task waits for. A job waits before each attempt.
func HeldBy(v View) []string {
	if len(v.Awaits) == 0 {
		return nil
	}
	if !specs.Managed(v.Service) {
		if slices.ContainsFunc(v.Tasks, jobrun.Waits) {
			return v.Awaits
		}
		return nil
	}
	if Runs(v) && !Migrates(v) {
		return nil
	}
	// A job holds back new versions, see snapshot.Gate. It must not keep the one that has served from restarting.
	return slices.DeleteFunc(slices.Clone(v.Awaits), func(name string) bool { return v.Jobs[name].Job != nil && !NeverStarted(v, name) })
}

// NeverStarted reports whether all tasks of a service have waited for another service from the beginning.
func NeverStarted(v View, after string) bool {
	if len(v.Tasks) == 0 {
		// If its update has stopped, it was scaled to 0, and gets tasks of the version that has served, if any has.
		switch rolloutstate.Of(v.Service.UpdateStatus).Phase {
		case rolloutstate.Paused, rolloutstate.PausedByJob, rolloutstate.AwaitingPromotion:
			return revision.Read(v.Tx, v.Service).Stable() == nil
		}
		return true
	}
	return !slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
		return !task.MarkedForRemoval(t) && !slices.Contains(taskstate.Of(t).Awaits, after)
	})
}

// A deploy writes its services one by one, and `docker stack deploy` does so in random order. So a rollout
// may begin before the run that it must wait for.
const (
	// WriteGap is how long each rollout waits for its deploy to reach a job.
	WriteGap = 5 * time.Second
	// DeployTime is how far apart the writes of one deploy may be.
	DeployTime = time.Minute
)

// JobRun is a job's current run, as the services that wait for it see it.
type JobRun struct {
	Job      *api.Service
	Complete bool
	// Failure is the last task of a slot that has used up its attempts, or nil. The run may complete all the
	// same, because a job is retried without a limit by default.
	Failure *api.Task
	// givenUp has the tasks that have not completed, if a rollback has abandoned the run.
	givenUp []*api.Task
}

// RunOf returns the current run of a job with these tasks.
func RunOf(job *api.Service, tasks []*api.Task) JobRun {
	run := jobrun.Of(job, tasks)
	r := JobRun{Job: job, Complete: run.Complete(), Failure: run.Failure()}
	if jobrun.Abandoned(job) {
		r.givenUp = slices.DeleteFunc(run.Tasks, func(t *api.Task) bool {
			sl := run.Slots[jobrun.KeyOf(job, t)]
			return sl != nil && sl.Completed
		})
	}
	return r
}

// Failed reports whether there is a Failure.
func (r JobRun) Failed() bool { return r.Failure != nil }

// Written returns when the job was last deployed, whether or not that has started a run.
func (r JobRun) Written() time.Time { return swarmspec.Time(r.Job.Meta.UpdatedAt) }

// Retried reports whether a job that has paused a rollout was deployed again. The rollout began at start.
func (r JobRun) Retried(start time.Time) bool {
	if r.Job == nil || r.abandonedAfter(start) {
		return false
	}
	return r.Written().After(start) && !r.Failed()
}

// abandonedAfter reports whether a rollback has abandoned the run after a time.
func (r JobRun) abandonedAfter(at time.Time) bool {
	return jobrun.Abandoned(r.Job) && swarmspec.Time(r.Job.UpdateStatus.CompletedAt).After(at)
}

// GivenUpAfter reports whether a rollback has abandoned the run after a time, and before it had completed.
func (r JobRun) GivenUpAfter(at time.Time) bool { return len(r.givenUp) > 0 && r.abandonedAfter(at) }

// givenUpFor reports whether a rollback has abandoned the migration to the image of a service.
func (r JobRun) givenUpFor(s *api.Service) bool {
	if len(r.givenUp) == 0 || specs.SameImage(&r.Job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return specs.SameImage(&r.givenUp[0].Spec, &s.Spec.Task)
}

// LeftBehind reports whether a deploy has changed the image of a service, and the job is in the same stack and still has that of its old labels.
func (r JobRun) LeftBehind(service *api.Service, old api.Annotations) bool {
	own, other := service.Spec.Annotations.Labels, r.Job.Spec.Annotations.Labels
	if own[dockerlabel.Stack] != other[dockerlabel.Stack] {
		return false
	}
	before := old.Labels[revision.LabelStackImage]
	imageChanged := before != "" && before != own[revision.LabelStackImage]
	return imageChanged && before == other[revision.LabelStackImage]
}

// migratedEarlier reports whether a job has moved on to another image, after a run with that of a service had
// completed. The failure of the later run must not keep a service that was rolled back from starting.
func migratedEarlier(s, job *api.Service, tasks []*api.Task) bool {
	mode := job.Spec.GetReplicatedJob()
	oneTask := mode != nil && mode.TotalCompletions == 1 // the history may lack others of that run
	if !oneTask || !specs.Managed(s) || specs.SameImage(&job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return slices.ContainsFunc(tasks, func(t *api.Task) bool {
		forThisService := specs.SameImage(&t.Spec, &s.Spec.Task) && task.Since(t).After(swarmspec.Time(s.Meta.CreatedAt))
		return t.Status.State == api.TaskStateCompleted && forThisService
	})
}
