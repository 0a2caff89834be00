// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/portaddr"
	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

// failureMemory is how long a task's failure counts against its node.
const failureMemory = 5 * time.Minute

// usage is what the tasks take of their nodes.
type usage struct {
	waiting, placed map[string]*api.Task                  // by ID
	inPlace         map[string]*api.Task                  // those of placed that wait in the room of another
	loads           map[string]load                       // by node ID
	ports           map[hostPort][]portaddr.Claim[string] // with the IDs of their tasks
	failures        map[trial][]time.Time
}

// load counts a stopping task's reservations, but not the task.
type load struct {
	tasks        int
	byService    map[string]int
	cpus, memory int64
}

type hostPort struct {
	node string
	portaddr.Number
}

// trial is a version of a service on a node.
type trial struct {
	node, service string
	version       api.Version
}

func trialOf(t *api.Task, node string) trial {
	if t.SpecVersion == nil {
		return trial{node: node, service: t.ServiceID}
	}
	return trial{node, t.ServiceID, *t.SpecVersion}
}

func newUsage() *usage {
	return &usage{map[string]*api.Task{}, map[string]*api.Task{}, map[string]*api.Task{}, map[string]load{}, map[hostPort][]portaddr.Claim[string]{}, map[trial][]time.Time{}}
}

// set takes the new version of a task, or nil. It reports whether a waiting task may have found a place.
func (u *usage) set(id string, t *api.Task) bool {
	old := u.placed[id]
	if old != nil {
		u.count(old, -1)
	}
	delete(u.placed, id)
	delete(u.waiting, id)
	delete(u.inPlace, id)
	switch {
	case t == nil:
	case t.Status.State < api.TaskStatePending:
		return false
	case t.Status.State == api.TaskStatePending:
		u.waiting[id] = t
	case t.Status.State <= api.TaskStateRunning:
		u.placed[id] = t
		u.count(t, 1)
		if t.DesiredState == api.TaskStateReady && taskstate.Of(t).Placement.InPlace { // most tasks need no decoding
			u.inPlace[id] = t
		}
		return old != nil && old.Status.State == t.Status.State || task.Canceled(t) // a start makes no room
	case old != nil && (t.Status.State == api.TaskStateFailed || t.Status.State == api.TaskStateRejected):
		k := trialOf(t, t.NodeID)
		u.failures[k] = append(u.failures[k], slices.Repeat([]time.Time{time.Now()}, blame(t))...)
	}
	return true
}

// blame returns as how many failures the end of a task counts against its node.
func blame(t *api.Task) int {
	if t.Status.State == api.TaskStateRejected && taskstate.Of(t).Drain.StandsInFor != "" {
		return manyFailures // its spec runs on another node, so the fault is this one's
	}
	return 1
}

// count adds a task to its node, or with -1 subtracts it.
func (u *usage) count(t *api.Task, n int) {
	l := u.loads[t.NodeID]
	if l.byService == nil {
		l.byService = make(map[string]int)
	}
	if !task.Canceled(t) {
		l.tasks += n
		if l.byService[t.ServiceID] += n; l.byService[t.ServiceID] == 0 {
			delete(l.byService, t.ServiceID)
		}
	}
	room := Reserved(&t.Spec)
	l.cpus += int64(n) * room.NanoCPUs
	l.memory += int64(n) * room.Bytes
	if u.loads[t.NodeID] = l; l.tasks == 0 && l.cpus == 0 && l.memory == 0 {
		delete(u.loads, t.NodeID)
	}
	for _, p := range hostPorts(t) {
		k := hostPort{t.NodeID, portaddr.NumberOf(p)}
		if n > 0 {
			u.ports[k] = append(u.ports[k], portaddr.Claim[string]{PortConfig: p, Holder: t.ID})
			continue
		}
		if u.ports[k] = slices.DeleteFunc(u.ports[k], func(c portaddr.Claim[string]) bool { return c.Holder == t.ID }); len(u.ports[k]) == 0 {
			delete(u.ports, k)
		}
	}
}

func hostPorts(t *api.Task) (all []*api.PortConfig) {
	if t.Endpoint == nil {
		return nil
	}
	for _, p := range t.Endpoint.Ports {
		if p.PublishMode == api.PublishModeHost && p.PublishedPort != 0 {
			all = append(all, p)
		}
	}
	return all
}

func (u *usage) forgetFailures() {
	for k, times := range u.failures {
		if u.failures[k] = slices.DeleteFunc(times, func(at time.Time) bool { return time.Since(at) > failureMemory }); len(u.failures[k]) == 0 {
			delete(u.failures, k)
		}
	}
}
