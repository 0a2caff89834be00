// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/go-units"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/portaddr"
	"satld/internal/store/storepeek"
	"satld/orchestrator/task"
)

// room is what a node has left for tasks, as the scheduler counts it.
type room struct {
	memory, cpu int64                      // bytes and billionths of a processor
	ports       portaddr.Claims[*api.Task] // published on the node itself, and in use
}

func roomOn(tx store.ReadTx, n *api.Node) room {
	r := room{ports: portaddr.Claims[*api.Task]{}}
	if d := n.Description; d != nil && d.Resources != nil {
		r.memory, r.cpu = d.Resources.MemoryBytes, d.Resources.NanoCPUs
	}
	for t := range storepeek.EachTaskOn(tx, n.ID) {
		if t.DesiredState <= api.TaskStateRunning && t.Status.State <= api.TaskStateRunning {
			r.take(t)
		}
	}
	return r
}

// take reserves what a task needs. short names what is missing, or is "".
func (r *room) take(t *api.Task) (short string) {
	if res := t.Spec.Resources; res != nil && res.Reservations != nil {
		memory, cpu := res.Reservations.MemoryBytes, res.Reservations.NanoCPUs
		switch {
		case memory > r.memory:
			short = fmt.Sprintf("%s of memory, but only %s are free", units.BytesSize(float64(memory)), units.BytesSize(float64(max(r.memory, 0))))
		case cpu > r.cpu:
			short = fmt.Sprintf("%g processors, but only %g are free", float64(cpu)/1e9, float64(max(r.cpu, 0))/1e9)
		}
		r.memory, r.cpu = r.memory-memory, r.cpu-cpu
	}
	if t.Endpoint == nil {
		return short
	}
	for _, p := range t.Endpoint.Ports {
		if p.PublishMode != api.PublishModeHost || p.PublishedPort == 0 {
			continue
		}
		for range r.ports.Overlapping(p) {
			short = fmt.Sprintf("port %d/%s, which another task has there", p.PublishedPort, strings.ToLower(p.Protocol.String()))
		}
		r.ports.Add(t, p)
	}
	return short
}

// fitOn returns an error if a node has no room for the tasks.
func (r replicas) fitOn(tx store.ReadTx, n node) error {
	free := roomOn(tx, n.Node.Node)
	for _, t := range r {
		if t.NodeID == n.ID {
			continue
		}
		if short := free.take(t); short != "" {
			return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("task %s needs %s on node %s: make room there first", task.Name(t), short, n.Host()))
		}
	}
	return nil
}
