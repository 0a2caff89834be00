// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// This file has what other packages read from a task, and what the allocator adds to one.

// SpecVersion returns the version of the service's spec that a task was made from, or nil.
func SpecVersion(t *api.Task) *api.Version { return specs.VersionOf(t, new(taskstate.Of(t))) }

// SpecOf returns the spec that a task was made from, without what BindToVolume, PlaceImage and a move add.
func SpecOf(t *api.Task) *api.TaskSpec { return specs.Of(t, new(taskstate.Of(t))) }

// IsOutdated reports whether a task must be replaced to match its service's spec. A new number of replicas or new
// update settings do not require that, nor does a new placement that the task's node satisfies. Of the
// service's labels, only LabelProxyProtocol does.
func IsOutdated(t *api.Task, service *api.Service, node *api.Node) bool {
	return specs.IsOutdated(t, service, node)
}

// Allows reports whether the constraints of a placement, which may be nil, allow a node.
func Allows(p *api.Placement, n *api.Node) bool { return placement.Allows(p, n) }

// PlaceImage returns a task that runs only where its image can: t, or a changed copy. freebsd says that there are FreeBSD nodes.
func PlaceImage(t *api.Task, freebsd bool) *api.Task { return specs.PlaceImage(t, freebsd) }

// ErrorOf returns a task's error for users. The scheduler's own text does not know about volumes and linux(4).
func ErrorOf(t *api.Task) string {
	if _, why := VolumeWait(t); why != "" {
		return why
	}
	state := taskstate.Of(t)
	return cmp.Or(nodeError(t, &state), specs.PlatformWait(t), t.Status.Err, drainError(t, &state))
}

// nodeError returns why a task has given up its slot for a cause outside its program, or "".
func nodeError(t *api.Task, state *taskstate.State) string {
	switch {
	case liveness.Absent(t) && !state.Stop.OrderedAt.IsZero(): // see Recall
		return "it was replaced, and stays until another task serves"
	case liveness.Absent(t):
		return "its node is down"
	case task.ToldToStop(t) && state.Stop.Misplaced:
		return cause.Misplaced.String()
	case state.Stop.Evicted:
		return cause.Evicted.String()
	}
	return jobrun.Interruption(t)
}

// DelayText describes what delays a task that has not started, such as "restart
// delay, starts in 4s". It returns "" if no delay applies.
func DelayText(t *api.Task, now time.Time) string {
	if !task.ToldToWait(t) {
		return ""
	}
	state := taskstate.Of(t)
	left := state.Restart.DueAt.Sub(now)
	if left <= 0 {
		if len(state.Awaits) > 0 {
			return "waits until healthy: " + strings.Join(state.Awaits, ", ")
		}
		return ""
	}
	then := "starts"
	if task.Ended(t) {
		then = "next try"
	}
	what := "restart delay"
	if state.Restart.Used.InRow > 1 {
		what = fmt.Sprintf("back-off after %d failures in a row", state.Restart.Used.InRow)
	}
	return fmt.Sprintf("%s, %s in %v", what, then, (left + time.Second - 1).Truncate(time.Second))
}

// DataName returns the name of a task's volume or directory for messages: "volume data" or "directory /srv/data".
func DataName(name string) string {
	if path.IsAbs(name) {
		return "directory " + name
	}
	if fixedaddr.IsName(name) {
		return "address " + name
	}
	return "volume " + name
}

// BindToVolume makes a new task run on the node that has its volume.
func BindToVolume(t *api.Task, name, nodeID, host string) {
	taskstate.Update(t, func(state *taskstate.State) {
		if target := state.Rebalance.NodeID; target != "" { // the data overrules the rebalancing
			p := t.Spec.Placement.Copy()
			p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == specs.NodeConstraint(target) })
			t.Spec.Placement = p
		}
		specs.BindToNode(t, state, nodeID)
		state.Volume.Name, state.Volume.NodeID, state.Volume.Hostname = name, nodeID, host
	})
}

// VolumeWait returns the volume or directory that keeps a task from getting a node, and why. Both are "" if
// none does.
func VolumeWait(t *api.Task) (name, reason string) {
	if t.Status.Err == "" {
		return "", ""
	}
	volume := taskstate.Of(t).Volume
	if t.Status.State == api.TaskStateNew && volume.Name != "" {
		return volume.Name, t.Status.Err
	}
	if !task.AwaitsScheduler(t) || volume.NodeID == "" {
		return "", ""
	}
	reason = fmt.Sprintf("%s is on node %s, which cannot take the task: %s", DataName(volume.Name), volume.Hostname, t.Status.Err)
	if !task.LacksRoom(t) {
		return volume.Name, reason
	}
	reason += "; make room there"
	if !path.IsAbs(volume.Name) && !fixedaddr.IsName(volume.Name) {
		reason += fmt.Sprintf(", or run `satl volume move %s NODE`", volume.Name)
	}
	return volume.Name, reason
}

// LabelOverdue is the label of a job with the time after which a task that still runs is a problem.
const LabelOverdue = "satl.job.overdue-after"

// The functions below return when a diagnosis takes a wait for a problem. Unlike the orchestrator's own limits, each
// ends, and none is so long that a sum of them overflows.
const (
	defaultOverdue = time.Hour
	longestWait    = 365 * 24 * time.Hour
)

// RunWait returns how long a task of a job may run.
func RunWait(job *api.Service) time.Duration {
	if d, err := time.ParseDuration(job.Spec.Annotations.Labels[LabelOverdue]); err == nil && d > 0 {
		return min(d, longestWait)
	}
	return min(max(defaultOverdue, jobrun.Timeout(job)), longestWait)
}

// StartWait returns how long a task may be STARTING. One that is never replaced gets the time of its retries.
func StartWait(t *api.Task) time.Duration {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // the API refuses invalid settings
	s := p.Settings
	if !p.Probed || s.Readiness || healthcheck.WorstStart(s) < math.MaxInt64 {
		return task.StartBound(t)
	}
	s.Action = healthcheck.Replace
	wait := min(healthcheck.WorstStart(s), longestWait)
	if p.Ready != nil {
		wait = max(wait, p.Ready.StartTimeout)
	}
	return task.StartLimit + wait
}

// StopWait returns how long the stop of a task may take.
func StopWait(t *api.Task) time.Duration {
	if bound := task.StopBound(t); bound < longestWait {
		return bound
	}
	return task.PrepareLimit // it is never killed
}

// WatchWait returns how long a service's rollout may watch tasks that serve. Canaries may need a second attempt.
func WatchWait(s *api.Service) time.Duration {
	canaries, _ := swarmspec.CanariesOf(s.Spec.Annotations.Labels) // the API refuses invalid labels
	return min(specs.RolloutConfig(s).Window, longestWait) + 2*min(canaries.PromoteAfter, longestWait)
}
