// SPDX-License-Identifier: BSD-2-Clause

package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/orchestrator/internal/view"
)

// planWaiting decides about a job's task that was not told to start yet.
func (r *run) planWaiting(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	key, deadline := jobrun.KeyOf(s.Service, t.Task), timeout(s, r.began)
	switch {
	case !jobrun.Current(s.Service, t.Task), r.Slots[key].Completed, !r.usable(s, key):
		return []intent.Intent{intent.RemovalOf(cause.Unneeded, t)}
	case jobrun.Closed(s.Service): // it was rolled back; the task stays, to show which image was given up
		return []intent.Intent{intent.StopOf(cause.Unneeded, t)}
	case s.Reached(deadline):
		return []intent.Intent{timeOut(s, t)}
	case unfit(t):
		successor, own := r.newAttempt(s, key), t.State.Restart
		successor.State.Restart.Used = restart.Tally{Count: own.Used.Count, Times: own.Used.Times} // jobs have no back-off
		successor.State.Restart.DueAt, successor.State.Restart.FailingSince = own.DueAt, own.FailingSince
		stop := intent.RemovalOf(cause.Unfit, t)
		stop.With.Create = []*snapshot.Draft{successor}
		return []intent.Intent{stop}
	case t.DueAt().After(s.Now):
		return []intent.Intent{intent.Wait(t.DueAt()), intent.Wait(deadline)}
	case t.Role == snapshot.Ended: // it could not be prepared
		return []intent.Intent{r.fail(s, t, endedByNode(t))}
	}
	return append(r.start(s, t), intent.Wait(deadline))
}

// unfit reports whether a waiting task has an old spec, or cannot start on its node.
func unfit(t *snapshot.Task) bool {
	if t.HasOlderSpec() {
		return true
	}
	if t.Role == snapshot.Ended {
		return !task.StoppedByItself(t.Task)
	}
	return t.Lost != cause.None
}

// start tells a prepared task to start, unless it must wait for other services or tasks.
func (r *run) start(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	if t.Status.State != api.TaskStateReady || t.Node.Status.State != api.NodeStatus_READY {
		return nil
	}
	d := t.Edit()
	if !slices.Equal(t.State.Awaits, s.Awaits) {
		d.State.Awaits = s.Awaits
		return []intent.Intent{intent.Update("job waits for other services", d)}
	}
	inTheWay := func(o *snapshot.Task) bool { return !r.global || o.NodeID == t.NodeID }
	if len(s.Awaits) > 0 || r.leaving.Any(inTheWay) {
		return nil
	}
	if until := r.deployEnd(); until.After(s.Now) {
		return []intent.Intent{intent.Wait(until)}
	}
	d.DesiredState, d.State.Job.RunBeganAt = api.TaskStateCompleted, cmp.Or(r.began, s.Now)
	return []intent.Intent{intent.Update("job's task starts", d)}
}

// deployWait returns until when the deploy that has written a job may yet reach the jobs that it waits for.
// It may be zero. See view.WriteGap.
func deployWait(s *snapshot.Snapshot) (until time.Time) {
	if len(s.Jobs) == 0 {
		return time.Time{}
	}
	deployed := revision.Read(s.Tx, s.Service).Current().Created
	if deployed.After(s.Now) { // the clock was set back
		return time.Time{}
	}
	previous := cmp.Or(s.Service.PreviousSpec, &s.Service.Spec)
	for _, other := range s.Jobs {
		switch {
		case other.Job == nil, other.Written().After(deployed):
		case other.LeftBehind(s.Service, previous.Annotations):
			until = deployed.Add(view.DeployTime)
		case specs.Stacked(other.Job):
			until = loop.Later(until, deployed.Add(view.WriteGap))
		}
	}
	return until
}
