// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// LabelDrainDeadline is the node label that limits how long tasks keep running once the node
// is drained.
const LabelDrainDeadline = "satl.drain.deadline"

// DefaultDrainDeadline applies to nodes without LabelDrainDeadline.
const DefaultDrainDeadline = 5 * time.Minute

// DrainDeadline returns the deadline of a node with these labels. For an invalid label it
// returns the default and an error.
func DrainDeadline(labels map[string]string) (time.Duration, error) {
	value, ok := labels[LabelDrainDeadline]
	if !ok {
		return DefaultDrainDeadline, nil
	}
	d, err := time.ParseDuration(value)
	if err != nil || d < 0 {
		return DefaultDrainDeadline, fmt.Errorf("label %s must be a duration of 0s or more, such as 10m, not %q", LabelDrainDeadline, value)
	}
	return d, nil
}

func drainLimit(n *api.Node) time.Duration {
	limit, _ := DrainDeadline(n.Spec.Annotations.Labels) // the API refuses invalid ones
	return limit
}

// draining reports whether a node, which may be nil, is drained and can still run tasks.
func draining(n *api.Node) bool {
	return n != nil && n.Spec.Availability == api.NodeAvailabilityDrain && !isDown(n)
}

// occupies reports whether a task of a service may have a container on its node.
func occupies(t *api.Task) bool {
	return t.ServiceID != "" && t.Status.State >= api.TaskStateAssigned && !ended(t)
}

// drainEnd returns when a task on a draining node must stop at the latest.
func (v View) drainEnd(t *api.Task, now time.Time) time.Time {
	begin := taskstate.Of(t).Drain.Since
	if begin.IsZero() {
		begin = now
	}
	return loop.Later(begin, v.Stepped).Add(drainLimit(v.Nodes[t.NodeID]))
}

// lingers reports whether a task keeps running for now although its node is drained. One that
// can move waits for its stand-in. The others stop last, because those that move may need them.
func (s *snapshot) lingers(t *api.Task) bool {
	if !s.mayLinger(t) {
		return false
	}
	nodeIsBusy := s.shutsDown(t) || s.Vacating[t.NodeID]
	return nodeIsBusy || s.keepsHeld(t) || canMove(s.Service, t, s.Nodes)
}

// mayLinger reports whether a task runs on a draining node, and has not reached the deadline.
func (s *snapshot) mayLinger(t *api.Task) bool {
	started := t.Status.State == api.TaskStateRunning || condition.Held(t)
	running := started && t.DesiredState == api.TaskStateRunning
	if !running || !draining(s.Nodes[t.NodeID]) {
		return false
	}
	return !s.replacesAnother(t) && s.drainEnd(t, s.now).After(s.now)
}

// canMove reports whether another node could run a task. That node may be unavailable at the
// moment, since an operator can change that before the deadline.
func canMove(service *api.Service, t *api.Task, nodes map[string]*api.Node) bool {
	if service.Spec.GetReplicated() == nil || traits.OfTask(t).Pinned() {
		return false
	}
	for id, n := range nodes {
		if id != t.NodeID && canRun(&service.Spec.Task, n) {
			return true
		}
	}
	return false
}

// vacating returns View.Vacating. nodes are all nodes.
func vacating(tx store.ReadTx, nodes map[string]*api.Node) map[string]bool {
	busy := map[string]bool{}
	for id, n := range nodes {
		if !draining(n) {
			continue
		}
		busy[id] = slices.ContainsFunc(storepeek.TasksOn(tx, id), func(t *api.Task) bool {
			if !occupies(t) {
				return false
			}
			service := storepeek.Service(tx, t.ServiceID)
			if service == nil {
				return false
			}
			return !managed(service) || runsMigration(t) || canMove(service, t, nodes)
		})
	}
	return busy
}

// markDraining returns the change that begins the deadline of a task.
func markDraining(t *api.Task, now time.Time) Change {
	t = taskstate.With(t, func(state *taskstate.State) { state.Drain.Since = now })
	return Change{Reason: "node is draining", Update: []*api.Task{t}}
}

// unmarkDraining returns the change that makes a task forget a drain that was called off.
func unmarkDraining(t *api.Task) Change {
	t = taskstate.With(t, func(state *taskstate.State) {
		// Only its part as a stand-in in an earlier drain remains.
		state.Drain = taskstate.Drain{StandsInFor: state.Drain.StandsInFor, Relocated: state.Drain.Relocated}
	})
	return Change{Reason: "node is no longer draining", Update: []*api.Task{t}}
}
