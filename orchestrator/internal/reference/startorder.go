// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/depends"
	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// LabelAfter is the service label with the names of services, separated by commas, that
// must be healthy before its first tasks start. In a stack, names of its own services
// need no prefix. Updates wait for the jobs among them: see jobGate.
const LabelAfter = swarmspec.LabelAfter

// After returns the names of the services that must be healthy before a service with these
// labels starts. Each may be that of a service in the same stack.
func After(labels map[string]string) (names []string) {
	return depends.After(labels)
}

// InStack returns the full name of a service that another one with these labels refers to.
// exists reports whether there is a service of that name.
func InStack(labels map[string]string, name string, exists func(string) bool) string {
	return swarmspec.InStack(labels[swarmspec.LabelStack], name, exists)
}

// healthy reports whether others may start after a service: a task of it serves, or all its
// tasks have completed.
func healthy(service *api.Service, tasks []*api.Task) bool {
	if slices.ContainsFunc(tasks, serving) {
		return true
	}
	completed := uint64(0)
	for _, t := range tasks {
		if t.Status.State == api.TaskStateCompleted && sameVersion(SpecVersion(t), service.SpecVersion) {
			completed++
		}
	}
	wanted := uint64(1)
	if swarm.IsReplicatedService(service) {
		wanted = service.Spec.GetReplicated().Replicas
	}
	return completed > 0 && completed >= wanted
}

// awaits returns the services that a service must wait for, and View.jobs. own are its tasks. find returns
// a service by name and its tasks, or nil.
func awaits(service *api.Service, own []*api.Task, node func(id string) *api.Node, find func(name string) (*api.Service, []*api.Task)) (names []string, jobs map[string]jobRun) {
	labels := service.Spec.Annotations.Labels
	after := After(labels)
	if len(after) == 0 {
		return nil, nil
	}
	for _, name := range after {
		other, tasks := find(InStack(labels, name, func(n string) bool { s, _ := find(n); return s != nil }))
		if jobs == nil {
			jobs = map[string]jobRun{}
		}
		ready := false
		switch {
		case other == nil:
			jobs[name] = jobRun{}
		case other.JobStatus != nil:
			jobs[name] = runOf(other, tasks)
			ready = jobs[name].complete && !jobs[name].givenUpFor(service)
			ready = ready || jobs[name].failed() && migratedEarlier(service, other, tasks)
		case !managed(service), endsByDesign(service, own):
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

// endsByDesign reports whether a service is a job, or is used like one. It
// is a forecast for the next task, so it also holds before the first has run, and while one runs.
func endsByDesign(service *api.Service, tasks []*api.Task) bool {
	if restart.Always(&service.Spec.Task) {
		return false // which spares most services a look at all their tasks
	}
	return traits.OfService(&service.Spec, tasks...).RunsOnce()
}

// hold makes a new task wait for other services. Only the first tasks of a service do: while
// one runs, others start at once.
func (s *snapshot) hold(t *api.Task) *api.Task {
	if len(s.held) > 0 {
		t.DesiredState = api.TaskStateReady
		taskstate.Update(t, func(state *taskstate.State) { state.Awaits = s.held })
	}
	return t
}

// holdSuccessor is hold for the task that follows old. No dependency delays the restart after a crash.
func (s *snapshot) holdSuccessor(t, old *api.Task) *api.Task {
	crashed := EndedByItself(old) && len(s.stateOf(old).Awaits) == 0
	if crashed && !s.migration && !s.shutsDown(old) {
		return t
	}
	if len(s.looseDependencies()) > 0 { // see waitsItsTurn
		t.DesiredState = api.TaskStateReady
		taskstate.Update(t, func(state *taskstate.State) { state.Restart.DueAt = s.now })
	}
	return s.hold(t)
}

// runs reports whether a task of the service runs, and is not about to end with its machine.
func (v View) runs() bool {
	return slices.ContainsFunc(v.Tasks, func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && t.DesiredState != api.TaskStateRemove && !v.shutsDown(t)
	})
}

// heldBy returns the services that a service without a running task waits for. A job waits before each attempt.
func heldBy(v View) []string {
	if len(v.Awaits) == 0 {
		return nil
	}
	if !managed(v.Service) {
		if slices.ContainsFunc(v.Tasks, jobrun.Waits) {
			return v.Awaits
		}
		return nil
	}
	if v.runs() && !v.migrates() {
		return nil
	}
	// A job holds back new versions, see jobGate. It must not keep the one that has served from restarting.
	return slices.DeleteFunc(slices.Clone(v.Awaits), func(name string) bool { return v.jobs[name].job != nil && !v.neverStarted(name) })
}

// neverStarted reports whether all tasks of the service have waited for another service from the beginning.
func (v View) neverStarted(after string) bool {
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

// FailedFirstJob returns the failed task of a job that keeps the first tasks of a service from starting, or nil.
func FailedFirstJob(tx store.ReadTx, service *api.Service) *api.Task {
	if service.Spec.Annotations.Labels[LabelAfter] == "" {
		return nil
	}
	v := viewOf(tx, service.ID, "")
	for _, name := range heldBy(v) {
		if run := v.jobs[name]; run.failed() && slices.ContainsFunc(v.Tasks, isLive) {
			return run.failure
		}
	}
	return nil
}
