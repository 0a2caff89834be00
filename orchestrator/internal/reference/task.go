// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"fmt"
	"math"
	"strings"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// clockSkew is how far a node's clock may differ from the leader's before its
// timestamps are ignored.
const clockSkew = time.Minute

// since returns when a task reached its present status. It prefers the node's
// own timestamp, which stays the same when a new leader hears the status again,
// unless the node's clock is wrong.
func since(t *api.Task) time.Time {
	own, applied := swarmspec.Time(t.Status.Timestamp), swarmspec.Time(t.Status.AppliedAt)
	if own.IsZero() || !applied.IsZero() && (own.After(applied) || applied.Sub(own) > clockSkew) {
		return applied
	}
	return own
}

func createdAt(t *api.Task) time.Time { return swarmspec.Time(t.Meta.CreatedAt) }

func newestFirst(a, b *api.Task) int {
	return cmp.Or(createdAt(b).Compare(createdAt(a)), strings.Compare(b.ID, a.ID))
}

func timestamp(t time.Time) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: t.Unix(), Nanos: int32(t.Nanosecond())}
}

// ended reports whether a task will never run again.
func ended(t *api.Task) bool { return t.Status.State > api.TaskStateRunning }

// serving reports whether a task gets traffic: it is RUNNING, so it has passed
// its probe, and it is not withdrawn.
func serving(t *api.Task) bool { return condition.Serving(t) }

// withdrawn reports whether a task runs without traffic.
func withdrawn(t *api.Task) bool { return t.Status.State == api.TaskStateRunning && !serving(t) }

// excused reports whether a task fails, or has failed, while a service that it requires is down. Its
// node decides that.
func excused(t *api.Task) bool { return condition.Of(t).Excused() }

// endedByItself reports whether a task ended, successfully or not, and neither
// its node nor SwarmKit's constraint enforcer was the cause.
func endedByItself(t *api.Task) bool {
	switch t.Status.State {
	case api.TaskStateCompleted, api.TaskStateShutdown:
		return true
	case api.TaskStateFailed:
		return condition.Of(t).Cause != condition.MachineRestarted
	case api.TaskStateRejected:
		return condition.Of(t).Cause != condition.Evicted
	}
	return false
}

// stopping reports whether a task was told to stop and may still run on its
// node. Nothing waits for a task whose node is down or gone.
func stopping(t *api.Task, n *api.Node) bool {
	return t.DesiredState > api.TaskStateRunning && t.Status.State >= api.TaskStateAssigned && !ended(t) &&
		n != nil && !isDown(n)
}

// stopSlack is how long a stop may take in addition to its long waits: for the
// announcement to other nodes, the withdrawal, the kill and the reports.
const stopSlack = time.Minute

// stopBound returns the longest that others wait for a task that was told to
// stop. Any task may be in a pool, that of its service's virtual IP.
func stopBound(t *api.Task) time.Duration {
	drain, _, _ := healthcheck.Drain(t.ServiceAnnotations.Labels) // the API refuses invalid labels
	return plus(plus(unhealthyStopBound(t), healthcheck.PoolWait), drain)
}

// unhealthyStopBound returns the longest stop of an unhealthy task, which is not drained.
func unhealthyStopBound(t *api.Task) time.Duration {
	grace := 10 * time.Second
	if c := t.Spec.GetContainer(); c != nil {
		if g := c.StopGracePeriod; g.GetSeconds() < 0 || g.GetNanos() < 0 { // it never ends
			return math.MaxInt64
		}
		grace = restart.Duration(c.StopGracePeriod, grace)
	}
	return plus(stopSlack, grace)
}

// plus adds two durations that are not negative, without overflow.
func plus(a, b time.Duration) time.Duration { return a + min(b, math.MaxInt64-a) }

// The fitness of a task, from dead to serving.
const (
	fitEnded = iota
	fitPending
	fitStarting
	fitRunning // RUNNING, but withdrawn
	fitServing
)

func fitness(t *api.Task) int {
	switch {
	case ended(t):
		return fitEnded
	case t.Status.State < api.TaskStateStarting:
		return fitPending
	case t.Status.State == api.TaskStateStarting:
		return fitStarting
	case withdrawn(t):
		return fitRunning
	}
	return fitServing
}

// Name returns the name of a task for messages: "shop_db.1", or the service's name if that is global.
func Name(t *api.Task) string {
	if t.Slot == 0 {
		return t.ServiceAnnotations.Name
	}
	return fmt.Sprintf("%s.%d", t.ServiceAnnotations.Name, t.Slot)
}

// stop returns a copy of a task that is told to stop.
func stop(t *api.Task, now time.Time) *api.Task {
	t = taskstate.With(t, func(state *taskstate.State) { state.Stop.OrderedAt = now })
	t.DesiredState = api.TaskStateShutdown
	return t
}

// remove returns a copy of a task that is to be deleted once it has ended.
func remove(t *api.Task, now time.Time) *api.Task {
	if toldToStop(t) {
		t = t.Copy() // it keeps the time of the first order
	} else {
		t = stop(t, now)
	}
	t.DesiredState = api.TaskStateRemove
	return t
}

func sameVersion(a, b *api.Version) bool {
	return a != nil && b != nil && *a == *b
}
