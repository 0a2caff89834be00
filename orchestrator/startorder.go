// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/swarmspec"
)

const (
	// LabelAfter is the service label with the names of services, separated by commas, that
	// must be healthy before its first tasks start. In a stack, names of its own services
	// need no prefix.
	LabelAfter = swarmspec.LabelAfter
	// LabelAwaits is set on a task that waits for other services, and has their names.
	LabelAwaits = "satl.start.awaits"
)

// After returns the names of the services that must be healthy before a service with these
// labels starts. Each may be that of a service in the same stack.
func After(labels map[string]string) (names []string) {
	return swarmspec.ServiceList(labels[LabelAfter])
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
		switch job := service.JobStatus; {
		case t.Status.State != api.TaskStateCompleted:
		case job != nil && (t.JobIteration == nil || t.JobIteration.Index != job.JobIteration.Index):
		case job == nil && !sameVersion(SpecVersion(t), service.SpecVersion):
		default:
			completed++
		}
	}
	wanted := uint64(1)
	switch {
	case swarm.IsReplicatedJob(service):
		wanted = service.Spec.GetReplicatedJob().TotalCompletions
	case swarm.IsReplicatedService(service):
		wanted = service.Spec.GetReplicated().Replicas
	}
	return completed > 0 && completed >= wanted
}

// awaits returns the services that a service must wait for. find returns a service by name and
// its tasks, or nil.
func awaits(service *api.Service, find func(name string) (*api.Service, []*api.Task)) (names []string) {
	labels := service.Spec.Annotations.Labels
	for _, name := range After(labels) {
		full := InStack(labels, name, func(n string) bool { s, _ := find(n); return s != nil })
		if other, tasks := find(full); other == nil || !healthy(other, tasks) {
			names = append(names, name)
		}
	}
	return names
}

// hold makes a new task wait for other services. Only the first tasks of a service do: while
// one runs, others start at once.
func (s *snapshot) hold(t *api.Task) *api.Task {
	if len(s.held) > 0 {
		t.DesiredState = api.TaskStateReady
		setLabel(t, LabelAwaits, strings.Join(s.held, ", "))
	}
	return t
}

// heldBy returns the services that a service without a running task waits for.
func heldBy(v View) []string {
	if slices.ContainsFunc(v.Tasks, func(t *api.Task) bool { return t.Status.State == api.TaskStateRunning && !v.shutsDown(t) }) {
		return nil
	}
	return v.Awaits
}
