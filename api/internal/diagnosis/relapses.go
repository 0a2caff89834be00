// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// relapse is a series of tasks in a slot, each of which has passed its probe, and has soon failed it. A probe needs
// many seconds to find a task that hangs, so such a slot seems to serve for most of its outage.
//
// For example, a lock makes the first task fail at 15 s. The second serves from 21 s, and fails at 43 s. The third serves
// from 49 s. The slot counts as lost since 15 s, until a task has lasted clearly longer than the second.
type relapse struct {
	last  *api.Task // of those that have failed; nil if there is no such series
	since time.Time // when the first was lost
}

// outlasting is how much longer than its predecessor a task must last to have ended a relapse.
const outlasting = 10 * time.Second

// relapseOf returns the relapse that lasts in a slot, whose newest tasks come first.
func relapseOf(in *Input, tasks []*api.Task) (r relapse) {
	first := slices.IndexFunc(tasks, failedAfterPass)
	if first < 0 || first > 1 || first == 1 && failed(tasks[0]) {
		return relapse{}
	}
	if slices.ContainsFunc(tasks[first:], in.serves) { // as the old task does in an update that continues
		return relapse{}
	}
	for i := first; i+1 < len(tasks) && soonLost(in, tasks[i]) && failedAfterPass(tasks[i+1]) && !in.outdated(tasks[i+1]); i++ {
		r = relapse{tasks[first], lostAt(in, tasks[i+1])}
	}
	if next := tasks[0]; r.last != nil && first == 1 {
		outlasted := passed(next) && in.Now.Sub(task.StartedAt(next)) >= lifeOf(in, r.last)+outlasting
		if outlasted || next.DesiredState > api.TaskStateRunning {
			return relapse{}
		}
	}
	return r
}

// failedAfterPass reports whether a task has served, and its probe has then withdrawn it for a fault of its own.
func failedAfterPass(t *api.Task) bool {
	c := condition.Of(t)
	withdrawn := t.Status.State == api.TaskStateRunning && c.Unhealthy()
	return passed(t) && (withdrawn || stoppedForHealth(t)) && !c.Excused()
}

// lostAt returns when such a task has ceased to serve. It may end much later, but it gets its successor at once.
func lostAt(in *Input, t *api.Task) time.Time {
	at := task.Entered(t)
	for _, o := range in.Tasks {
		if created(o).After(created(t)) && objects.SlotKey(o) == objects.SlotKey(t) {
			at = loop.Earlier(at, created(o))
		}
	}
	return at
}

func lifeOf(in *Input, t *api.Task) time.Duration { return lostAt(in, t).Sub(task.StartedAt(t)) }

// soonLost reports whether a task has failed its probe before it counted as stable.
func soonLost(in *Input, t *api.Task) bool {
	return failedAfterPass(t) && lifeOf(in, t) < task.StableAfter
}

// relapsingSlot applies to a slot whose new task serves, but may be about to fail like the earlier ones.
func relapsingSlot(s slotFacts) *trouble {
	t := s.relapse.last
	if t == nil || s.serving == 0 {
		return nil
	}
	return &trouble{since: s.relapse.since, explain: func() *problem.Problem {
		if failed(t) {
			return failure(s.Input, t).Add(problem.MayRelapse)
		}
		return s.about(t, probeProblem(s.Input, t)).Add(problem.MayRelapse)
	}}
}

// relapsedSince returns since when all replicas have been in a relapse, or zero.
func (x *exam) relapsedSince() (since time.Time) {
	for _, s := range x.replicas {
		if s.relapse.last == nil {
			return time.Time{}
		}
		since = loop.Later(since, s.relapse.since)
	}
	return since
}
