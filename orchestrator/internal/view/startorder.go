// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/swarmspec"
)

// awaits returns the services that a service must wait for, and View.jobs. own are its tasks. find returns
// a service by name and its tasks, or nil.
func awaits(service *api.Service, own []*api.Task, node func(id string) *api.Node, find func(name string) (*api.Service, []*api.Task)) (names []string, jobs map[string]JobRun) {
	labels := service.Spec.Annotations.Labels
	after := depends.After(labels)
	if len(after) == 0 {
		return nil, nil
	}
	jobs = map[string]JobRun{}
	for _, name := range after {
		other, tasks := find(specs.InStack(labels, name, func(n string) bool { s, _ := find(n); return s != nil }))
		ready := false
		switch {
		case other == nil:
			jobs[name] = JobRun{}
		case other.JobStatus != nil:
			jobs[name] = RunOf(other, tasks)
			ready = jobs[name].Complete && !jobs[name].givenUpFor(service)
			ready = ready || jobs[name].Failed() && migratedEarlier(service, other, tasks)
		case !specs.Managed(service), specs.EndsByDesign(service, own):
			ready = healthy(other, outlasting(other, lasting(tasks, node), node))
		default:
			ready = healthy(other, lasting(tasks, node))
		}
		if !ready {
			names = append(names, name)
		}
	}
	return names, jobs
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

// lasting returns tasks without those that are about to end with their machine, so that no service starts after them.
func lasting(tasks []*api.Task, node func(id string) *api.Node) []*api.Task {
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool { return task.Occupies(t) && swarmspec.ShutsDown(node(t.NodeID)) })
}

// outlasting returns the tasks of a service that its present update will not stop. A migration must not
// connect to a database that the same deploy is about to restart.
func outlasting(service *api.Service, tasks []*api.Task, node func(id string) *api.Node) []*api.Task {
	state := rolloutstate.Of(service.UpdateStatus)
	updates := state.Phase == rolloutstate.NotBegun || state.Active()
	overlaps := specs.RolloutConfig(service).StartFirst || specs.WantsCanaries(&service.Spec)
	stopsFirst := !overlaps || traits.OfService(&service.Spec, tasks...).MustStopFirst()
	interrupts := updates && stopsFirst
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool {
		if task.Ended(t) {
			return false
		}
		replaced := interrupts && specs.IsOutdated(t, service, node(t.NodeID))
		return task.ToldToStop(t) || replaced
	})
}

// Runs reports whether a task of a service runs, and is not about to end with its machine.
func Runs(v View) bool {
	return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && t.DesiredState != api.TaskStateRemove && !swarmspec.ShutsDown(v.Nodes[t.NodeID])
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
	return slices.DeleteFunc(slices.Clone(v.Awaits), func(name string) bool { return v.jobs[name].Job != nil && !NeverStarted(v, name) })
}

// NeverStarted reports whether all tasks of a service have waited for another service from the beginning.
func NeverStarted(v View, after string) bool {
	if len(v.Tasks) == 0 {
		// If its update has stopped, it was scaled to 0, and gets tasks of the version that has served, if any has.
		switch rolloutstate.Of(v.Service.UpdateStatus).Phase {
		case rolloutstate.Paused, rolloutstate.PausedByJob, rolloutstate.AwaitingPromotion:
			return revision.Read(v.tx, v.Service).Stable() == nil
		}
		return true
	}
	return !slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
		return t.DesiredState < api.TaskStateRemove && !slices.Contains(taskstate.Of(t).Awaits, after)
	})
}
