// SPDX-License-Identifier: BSD-2-Clause

// Package taskview shows tasks and their logs on a terminal: the present first, and the past marked. Pipes and formats
// get the output of docker's commands.
package taskview

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/cmd/satl/internal/lifecycle"
	"satld/internal/model/reason"
)

// Namer returns the name under which a service is shown.
type Namer func(swarm.ServiceSpec) string

// FullName is the Namer outside of a project.
func FullName(spec swarm.ServiceSpec) string { return spec.Name }

// View has the tasks of some services.
type View struct {
	// Present has the tasks that have not ended, and the last result of a slot that gets no further task. A service
	// without these, such as a stopped one, has a task without an ID.
	Present []lifecycle.Task
	Past    []lifecycle.Task // newest first

	name  Namer
	nodes map[string]string // host names by ID
	now   time.Time
}

// Read returns the view of some services.
func Read(ctx context.Context, api client.APIClient, services []swarm.Service, name Namer) (View, error) {
	v := View{name: name, nodes: map[string]string{}, now: time.Now()}
	if len(services) == 0 {
		return v, nil
	}
	selected := filters.NewArgs()
	for _, s := range services {
		selected.Add("service", s.ID)
	}
	tasks, err := api.TaskList(ctx, swarm.TaskListOptions{Filters: selected})
	if err != nil {
		return v, err
	}
	nodes, err := api.NodeList(ctx, swarm.NodeListOptions{})
	if err != nil {
		return v, err
	}
	for _, n := range nodes {
		v.nodes[n.ID] = cmp.Or(n.Spec.Name, n.Description.Hostname)
	}
	v.divide(services, tasks)
	return v, nil
}

func (v *View) divide(services []swarm.Service, tasks []swarm.Task) {
	slices.SortFunc(tasks, func(a, b swarm.Task) int { return b.CreatedAt.Compare(a.CreatedAt) })
	for _, s := range services {
		before, hasNewer := len(v.Present), map[string]bool{}
		for _, plain := range tasks {
			if plain.ServiceID != s.ID {
				continue
			}
			t := lifecycle.Task{Task: plain, Service: s}
			isResult := !hasNewer[t.Replica()] && endedByItself(t)
			hasNewer[t.Replica()] = true
			if !hasEnded(t) || isResult {
				v.Present = append(v.Present, t)
			} else {
				v.Past = append(v.Past, t)
			}
		}
		if len(v.Present) == before {
			none := swarm.Task{Spec: s.Spec.TaskTemplate, Status: swarm.TaskStatus{State: swarm.TaskStateShutdown}}
			v.Present = append(v.Present, lifecycle.Task{Task: none, Service: s})
		}
	}
	slices.SortStableFunc(v.Present, func(a, b lifecycle.Task) int {
		return cmp.Or(cmp.Compare(v.name(a.Service.Spec), v.name(b.Service.Spec)), cmp.Compare(a.Slot, b.Slot), cmp.Compare(v.node(a), v.node(b)))
	})
	slices.SortStableFunc(v.Past, func(a, b lifecycle.Task) int { return b.Status.Timestamp.Compare(a.Status.Timestamp) })
}

func hasEnded(t lifecycle.Task) bool {
	return lifecycle.StateOf(t.Task) == lifecycle.Exited && !lifecycle.IsHeld(t.Task)
}

func hasFailed(t lifecycle.Task) bool {
	return t.Status.State == swarm.TaskStateFailed || t.Status.State == swarm.TaskStateRejected
}

func endedByItself(t lifecycle.Task) bool {
	return hasFailed(t) || t.Status.State == swarm.TaskStateComplete
}

// slot returns a name such as web.1. The tasks of a global service differ only in their nodes.
func (v View) slot(t lifecycle.Task) string {
	if t.Slot == 0 {
		return v.name(t.Service.Spec)
	}
	return fmt.Sprintf("%s.%d", v.name(t.Service.Spec), t.Slot)
}

func (v View) node(t lifecycle.Task) string { return cmp.Or(v.nodes[t.NodeID], t.NodeID) }

// state returns one word for the state of a task.
func state(t lifecycle.Task) string {
	switch {
	case t.ID == "":
		return "no tasks"
	case t.Status.State == swarm.TaskStateComplete:
		return "completed"
	case t.Status.State == swarm.TaskStateShutdown, t.Status.State == swarm.TaskStateRemove, lifecycle.IsHeld(t.Task):
		return "stopped"
	case hasEnded(t):
		return string(t.Status.State)
	case isStopping(t):
		return "stopping"
	case reason.Withdrawn.In(t.Status.Err): // the API says starting, for the sake of proxies
		return "withdrawn"
	case t.DesiredState == swarm.TaskStateReady:
		return "waiting"
	}
	return string(t.Status.State)
}

func isStopping(t lifecycle.Task) bool {
	return t.DesiredState == swarm.TaskStateShutdown || t.DesiredState == swarm.TaskStateRemove
}
