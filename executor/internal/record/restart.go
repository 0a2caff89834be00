// SPDX-License-Identifier: BSD-2-Clause

package record

import (
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// Docker's delays between the end of a container and its restart by its policy. Each is twice the
// one before.
const (
	minRestartDelay = 100 * time.Millisecond
	MaxRestartDelay = time.Minute
	steadyRun       = 10 * time.Second // a run of this length resets the delay
)

// Policy returns the restart policy of a container of `run`. Tasks have none: their service
// replaces them.
func (r Record) Policy() container.RestartPolicy {
	if r.TaskID != "" || r.HostConfig == nil {
		return container.RestartPolicy{}
	}
	return r.HostConfig.RestartPolicy
}

// Failed reports whether the last run ended with an error, or was stopped for its health.
func (r Record) Failed() bool { return r.ExitCode != 0 || r.Failure() != "" }

// retriesLeft reports whether the policy on-failure:N allows another restart.
func (r Record) retriesLeft() bool {
	limit := r.Policy().MaximumRetryCount
	return limit == 0 || r.Restarts < limit
}

// PlanRestart decides whether the container's restart policy starts it again, now that a run has
// ended after the time ran, and records when. If the machine was restarted, the end is not the
// container's fault: the restart is neither delayed nor counted.
func (r *Record) PlanRestart(ran time.Duration, rebooted bool, now time.Time) bool {
	p := r.Policy()
	switch {
	case p.IsNone() || r.ManuallyStopped || p.IsOnFailure() && !r.Failed():
		return false
	case rebooted:
		r.RestartAt = now
		return true
	case p.IsOnFailure() && !r.retriesLeft():
		return false
	}
	if ran >= steadyRun {
		r.RestartDelay = 0
	}
	r.DelayRestart(now)
	r.Restarts++
	return true
}

// DelayRestart records when the next attempt to restart the container is due.
func (r *Record) DelayRestart(now time.Time) {
	r.RestartDelay = loop.Double(r.RestartDelay, minRestartDelay, MaxRestartDelay)
	r.RestartAt = now.Add(r.RestartDelay)
}

// startsWithDaemon reports whether the restart policy starts an ended container when the daemon
// starts. As in Docker, `always` includes containers that a client has stopped.
func (r Record) startsWithDaemon() bool {
	p := r.Policy()
	switch {
	case r.State != Exited || r.Started.IsZero():
		return false
	case p.IsAlways():
		return true
	case r.ManuallyStopped:
		return false
	}
	return p.IsUnlessStopped() || p.IsOnFailure() && r.Failed() && r.retriesLeft()
}

// PlanStartWithDaemon makes a restart due now if startsWithDaemon says so.
func (r *Record) PlanStartWithDaemon() {
	if r.startsWithDaemon() {
		r.ResetRestarts()
		r.State, r.RestartAt = Restarting, time.Now()
	}
}

// ResetRestarts forgets earlier restarts and stops, because a client or a new daemon starts the
// container.
func (r *Record) ResetRestarts() {
	if r.TaskID == "" {
		r.Restarts, r.RestartDelay, r.RestartAt, r.ManuallyStopped = 0, 0, time.Time{}, false
	}
}

// Needs returns the names or IDs of the containers that must run before this one can start.
func (r Record) Needs() []string {
	h := r.HostConfig
	if h == nil {
		return nil
	}
	out := []string{h.NetworkMode.ConnectedContainer(), h.IpcMode.Container(), h.PidMode.Container()}
	for _, link := range h.Links {
		name, _ := SplitLink(link)
		out = append(out, name)
	}
	return slices.DeleteFunc(out, func(s string) bool { return s == "" })
}

// electionTime is the shortest wait for a leader before a node restarts a task itself. See docs/reference/cluster.md, "Without a leader".
const electionTime = 3 * time.Second

// alone is what a node needs to restart a task while no leader can replace it. The task keeps its ID and its
// addresses in overlay networks, so other nodes find it again.
type alone struct {
	Policy    *restart.Policy // nil if the node must not restart it
	HasFiles  bool            // secrets or configs, which a new daemon lacks until a manager sends them
	Unstated  bool            `json:",omitempty"` // see facts.Record.MayComplete
	Lasted    bool            `json:",omitempty"` // see condition.Condition; it outlasts a run
	Inherited restart.Tally   // from its predecessors
	Own       restart.Tally   // its restarts by this node, which the leader adds to that
	Next      restart.Tally   // Own, once the restart has happened that it waits for
}

// Assign takes the policy and the budget from a task. Only the leader repeats a job. A volume that the successor can mount
// on another node may have that writer already.
func (a *alone) Assign(t *api.Task) {
	spec := t.Spec.GetContainer()
	a.Policy, a.HasFiles, a.Inherited = nil, len(spec.Secrets)+len(spec.Configs) > 0, restart.TallyOf(t.Annotations.Labels)
	a.Unstated = facts.TaskMayComplete(t)
	if d := traits.OfTask(t); !d.Lifetime.IsJob() && t.DesiredState <= api.TaskStateRunning && !d.Roams() {
		a.Policy = new(restart.PolicyOf(t))
	}
}

// MayYetLast reports whether the task may complete, and has not run for longer than a one-time command so far.
func (r Record) MayYetLast() bool { return r.Alone.Unstated && !r.Alone.Lasted }

// PlanAlone decides whether the policy and the budget of a task that fails now allow a restart, and records when.
func (r *Record) PlanAlone(now time.Time) bool {
	p, own := r.Alone.Policy, r.Alone.Own
	if p == nil || r.Discarded || !p.Allows(!r.Failed()) {
		return false
	}
	delay := p.Delay
	if r.excusedExit().Service == "" {
		used := r.Alone.Inherited.And(own)
		if used.Exhausted(*p, now) {
			return false
		}
		if own.InRow = used.InRow; r.Phase.Passed() && now.Sub(r.Started) >= p.Backoff.ResetAfter {
			own.InRow = 0
		}
		delay, own = p.Next(r.TaskID, own, !r.Failed(), now)
	}
	r.Alone.Next, r.RestartAt, r.RestartDelay = own, now.Add(max(delay, electionTime)), 0
	return true
}
