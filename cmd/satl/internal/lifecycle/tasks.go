// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/deploy"
	"satld/internal/host/display"
	"satld/internal/model/reason"
	"satld/internal/util/loop"
)

// poll is the time between two lists of tasks.
const poll = 200 * time.Millisecond

// Task is a task with its service.
type Task struct {
	swarm.Task
	Service swarm.Service
}

// Key returns the name that the task's service has in the file.
func (t Task) Key() string { return deploy.Key(t.Service.Spec) }

// Replica returns the task's slot, or for a global service its node.
func (t Task) Replica() string {
	if t.Slot == 0 {
		return t.NodeID
	}
	return strconv.Itoa(t.Slot)
}

// SlotName returns a name such as shop_web.1.
func (t Task) SlotName() string { return t.Service.Spec.Name + "." + t.Replica() }

// ContainerID returns the ID of the task's container, or "".
func (t Task) ContainerID() string {
	return cmp.Or(t.Status.ContainerStatus, &swarm.ContainerStatus{}).ContainerID
}

// State is that of a task's container, in Docker's terms.
type State string

// The states.
const (
	Created State = "created"
	Running State = "running"
	Exited  State = "exited"
)

// StateOf returns the state of a task's container. One that has not passed its probe yet is Running too.
func StateOf(t swarm.Task) State {
	if IsHeld(t) {
		return Exited
	}
	switch t.Status.State {
	case swarm.TaskStateStarting, swarm.TaskStateRunning:
		return Running
	case swarm.TaskStateComplete, swarm.TaskStateShutdown, swarm.TaskStateFailed, swarm.TaskStateRejected, swarm.TaskStateRemove, swarm.TaskStateOrphaned:
		return Exited
	}
	return Created
}

// IsHeld reports whether a client has stopped the container of a task, which waits for a start.
func IsHeld(t swarm.Task) bool {
	return t.DesiredState == swarm.TaskStateRunning && reason.ContainerStopped.In(t.Status.Err)
}

// Held returns the names in the file of the selected services that have a task for which IsHeld is true.
func (p Project) Held(ctx context.Context) (keys []string, _ error) {
	tasks, err := p.Tasks(ctx)
	for _, t := range tasks {
		if IsHeld(t.Task) {
			keys = append(keys, t.Key())
		}
	}
	return keys, err
}

// TaskOf returns a function that reports whether a task belongs to one of the services.
func TaskOf(services []swarm.Service) func(swarm.Task) bool {
	return func(t swarm.Task) bool {
		return slices.ContainsFunc(services, func(s swarm.Service) bool { return s.ID == t.ServiceID })
	}
}

func (p Project) allTasks(ctx context.Context) ([]swarm.Task, error) {
	return p.Daemon.TaskList(ctx, swarm.TaskListOptions{Filters: deploy.Filter(p.Name)})
}

// Tasks returns the tasks of the selected services, by service and replica, and then newest first.
func (p Project) Tasks(ctx context.Context) ([]Task, error) {
	services, err := p.Services(ctx)
	if err != nil {
		return nil, err
	}
	return p.tasksOf(ctx, services)
}

func (p Project) tasksOf(ctx context.Context, services []swarm.Service) (tasks []Task, _ error) {
	if len(services) == 0 {
		return nil, nil
	}
	all, err := p.allTasks(ctx)
	for _, t := range all {
		if i := slices.IndexFunc(services, func(s swarm.Service) bool { return s.ID == t.ServiceID }); i >= 0 {
			tasks = append(tasks, Task{t, services[i]})
		}
	}
	slices.SortFunc(tasks, func(a, b Task) int {
		return cmp.Or(cmp.Compare(a.Key(), b.Key()), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.Replica(), b.Replica()), b.CreatedAt.Compare(a.CreatedAt))
	})
	return tasks, err
}

// current leaves the history out of the result of Tasks. It keeps the tasks that run, and the newest one of each other replica.
func current(tasks []Task) (kept []Task) {
	covered := map[string]bool{}
	for _, t := range tasks {
		covered[t.SlotName()] = covered[t.SlotName()] || StateOf(t.Task) == Running
	}
	for _, t := range tasks {
		if StateOf(t.Task) == Running || !covered[t.SlotName()] {
			kept, covered[t.SlotName()] = append(kept, t), true
		}
	}
	return kept
}

// runningTasks returns the tasks of the selected services that run on nodes that are up.
func (p Project) runningTasks(ctx context.Context) ([]Task, error) {
	tasks, err := p.Tasks(ctx)
	if len(tasks) == 0 {
		return nil, err
	}
	down, err := p.downNodes(ctx)
	return slices.DeleteFunc(tasks, func(t Task) bool { return StateOf(t.Task) != Running || down[t.NodeID] }), err
}

func (p Project) downNodes(ctx context.Context) (map[string]bool, error) {
	nodes, err := p.Daemon.NodeList(ctx, swarm.NodeListOptions{})
	down := map[string]bool{}
	for _, n := range nodes {
		down[n.ID] = n.Status.State == swarm.NodeStateDown
	}
	return down, err
}

// AwaitEnded waits until some tasks of the stack have ended, except on nodes that are down. Their services may be gone.
func (p Project) AwaitEnded(ctx context.Context, which func(swarm.Task) bool) error {
	for {
		tasks, err := p.allTasks(ctx)
		tasks = slices.DeleteFunc(tasks, func(t swarm.Task) bool { return StateOf(t) != Running || !which(t) })
		if len(tasks) == 0 {
			return err
		}
		down, err := p.downNodes(ctx)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(tasks, func(t swarm.Task) bool { return !down[t.NodeID] }) {
			display.Of(p.Daemon.Err).Warn("WARNING: tasks on a node that is down may run until it returns")
			return nil
		}
		if !loop.Sleep(ctx, poll) {
			return ctx.Err()
		}
	}
}
