// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// planWaiting decides about a job's task that was not told to start yet.
func (j jobPlanner) planWaiting(t *api.Task) (changes []Change, next time.Time) {
	key, deadline := jobrun.KeyOf(j.Service, t), j.deadline(j.began)
	switch {
	case !jobrun.Current(j.Service, t), j.run.Slots[key].Completed, !j.usable(key):
		return []Change{{Reason: "job's task is not needed", Update: []*api.Task{remove(t, j.now)}}}, time.Time{}
	case jobrun.Closed(j.Service): // the task stays, to show which image was given up
		return []Change{{Reason: "job was rolled back", Update: []*api.Task{stop(t, j.now)}}}, time.Time{}
	case reached(deadline, j.now):
		return j.timeOut(t), time.Time{}
	case j.unfit(t):
		successor := j.newAttempt(key)
		own := j.stateOf(t).Restart
		taskstate.Update(successor, func(state *taskstate.State) {
			state.Restart.Used = restart.Tally{Count: own.Used.Count, Times: own.Used.Times} // jobs have no back-off
			state.Restart.DueAt, state.Restart.FailingSince = own.DueAt, own.FailingSince
		})
		return []Change{{Reason: "job's task is replaced before its start", Update: []*api.Task{remove(t, j.now)}, Create: []*api.Task{successor}}}, time.Time{}
	}
	due := j.dueAt(t, j.now)
	if due.After(j.now) {
		return nil, earliest(due, deadline)
	}
	if ended(t) { // it could not be prepared
		return j.fail(t, endedByNode(t)), time.Time{}
	}
	changes, next = j.start(t)
	return changes, earliest(next, deadline)
}

// unfit reports whether a waiting task has an old spec, or cannot start on its node.
func (j jobPlanner) unfit(t *api.Task) bool {
	node := j.Nodes[t.NodeID]
	switch {
	case IsOutdated(t, j.Service, node):
		return true
	case ended(t):
		return !endedByItself(t)
	case t.NodeID != "" && swarm.InvalidNode(node):
		return true
	}
	return j.volumeLost(t) || j.misplaced(t)
}

// start tells a prepared task to start, unless it must wait for other services or tasks.
func (j jobPlanner) start(t *api.Task) (changes []Change, next time.Time) {
	if t.Status.State != api.TaskStateReady || j.Nodes[t.NodeID].Status.State != api.NodeStatus_READY {
		return nil, time.Time{}
	}
	if !slices.Equal(j.stateOf(t).Awaits, j.Awaits) {
		t = taskstate.With(t, func(state *taskstate.State) { state.Awaits = j.Awaits })
		return []Change{{Reason: "job waits for other services", Update: []*api.Task{t}}}, time.Time{}
	}
	overlaps := func(o *api.Task) bool { return !j.global() || o.NodeID == t.NodeID }
	if len(j.Awaits) > 0 || slices.ContainsFunc(j.leaving, overlaps) {
		return nil, time.Time{}
	}
	until := j.deployEnd()
	if until.After(j.now) {
		return nil, until
	}
	t = taskstate.With(t, func(state *taskstate.State) { state.Job.RunBeganAt = cmp.Or(j.began, j.now) })
	t.DesiredState = api.TaskStateCompleted
	return []Change{{Reason: "job's task starts", Update: []*api.Task{t}}}, time.Time{}
}

// deployWait returns until when the deploy that has written a job may yet reach the jobs that it waits for.
// It may be zero. See writeGap.
func (s *snapshot) deployWait() (until time.Time) {
	if len(s.jobs) == 0 {
		return time.Time{}
	}
	deployed := revision.Read(s.tx, s.Service).Current().Created
	if deployed.After(s.now) { // the clock was set back
		return time.Time{}
	}
	previous := cmp.Or(s.Service.PreviousSpec, &s.Service.Spec)
	for _, other := range s.jobs {
		switch {
		case other.job == nil, other.written().After(deployed):
		case leftBehind(other.job, s.Service, previous.Annotations):
			until = deployed.Add(deployTime)
		case stacked(other.job):
			until = loop.Later(until, deployed.Add(writeGap))
		}
	}
	return until
}

// stacked reports whether a service belongs to a stack.
func stacked(s *api.Service) bool { return s.Spec.Annotations.Labels[swarmspec.LabelStack] != "" }

// outlasting returns the tasks of a service that its present update will not stop. A migration must not
// connect to a database that the same deploy is about to restart.
func outlasting(service *api.Service, tasks []*api.Task, node func(id string) *api.Node) []*api.Task {
	r := rolloutOf(service)
	updates := r.Phase == rolloutstate.NotBegun || r.Active()
	overlaps := r.config.startFirst || wantsCanaries(&service.Spec)
	stopsFirst := !overlaps || traits.OfService(&service.Spec, tasks...).MustStopFirst()
	interrupts := updates && stopsFirst
	return slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool {
		if ended(t) {
			return false
		}
		replaced := interrupts && IsOutdated(t, service, node(t.NodeID))
		return toldToStop(t) || replaced
	})
}
