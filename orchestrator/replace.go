// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/taskstate"
)

// MayReplace reports whether an unhealthy task may be stopped and replaced now,
// and whether that must be recorded first, as a grant on the task.
//
// With the service label satl.health.replace-parallelism=N, at most N slots of
// the service may be under replacement. For a slot that begins with the grant.
// It ends when the next task is RUNNING or misses its start deadline, or when
// there will be no next task. Without the label the answer is always yes.
func MayReplace(v View, taskID string, now time.Time) (may, grant bool) {
	if v.Service == nil || !managed(v.Service) {
		return true, false
	}
	limit, err := strconv.Atoi(v.Service.Spec.Annotations.Labels[LabelParallelism])
	if err != nil || limit <= 0 {
		return true, false
	}
	busy := 0
	for _, sl := range slotsOf(v, decodeStates(v.Tasks)) {
		for _, t := range sl.tasks {
			if t.ID != taskID {
				continue
			}
			leaving := toldToStop(t) || ended(t)
			if leaving || sl.granted(t, now) {
				return true, false // already being replaced
			}
		}
		if sl.underReplacement(now) {
			busy++
		}
	}
	return busy < limit, busy < limit
}

// granted reports whether a task has a grant that has not expired. A grant
// expires after the time that a stop takes, because a task that passes its probe
// again before its node hears of the grant keeps running.
func (sl *slot) granted(t *api.Task, now time.Time) bool {
	at := sl.stateOf(t).Stop.GrantedAt
	return !at.IsZero() && at.Add(unhealthyStopBound(t)).After(now)
}

// underReplacement reports whether a task of the slot was granted its
// replacement, and neither it nor its successor serves yet.
func (sl *slot) underReplacement(now time.Time) bool {
	var successor *api.Task // the newest task that should run
	for _, t := range sl.tasks {
		if !sl.stateOf(t).Stop.GrantedAt.IsZero() {
			return sl.stillReplacing(t, successor, now)
		}
		if t.Status.State == api.TaskStateRunning && isLive(t) {
			return false // running again
		}
		if successor == nil && !toldToStop(t) {
			successor = t
		}
	}
	return false
}

// stillReplacing reports whether the replacement that a task was granted goes on. successor may be nil.
func (sl *slot) stillReplacing(t, successor *api.Task, now time.Time) bool {
	if !ended(t) && !toldToStop(t) {
		// Its node has not stopped it yet.
		return sl.granted(t, now)
	}
	if successor == nil {
		// Nothing follows it yet, or ever will.
		return !sl.isFinal(t) && sl.last() == t
	}
	deadline, _ := sl.startDeadline(successor, now)
	return !reached(deadline, now)
}

// MayReplace calls the function MayReplace for a task in the store, and records
// the grant there, so that the next leader knows of it. After an error the task
// stays withdrawn, and its node asks again.
func (o *Orchestrator) MayReplace(ctx context.Context, taskID string) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	decide := func(tx store.ReadTx) (t *api.Task, may, grant bool) {
		t = store.GetTask(tx, taskID)
		if t == nil {
			return nil, true, false // already removed
		}
		may, grant = MayReplace(viewOf(tx, t.ServiceID, o.leader), taskID, time.Now())
		return t, may, grant
	}
	var may, grant bool
	o.store.View(func(tx store.ReadTx) { _, may, grant = decide(tx) })
	if !grant {
		return may, nil
	}
	err := o.store.Update(func(tx store.Tx) error {
		var t *api.Task
		t, may, grant = decide(tx)
		if !grant {
			return nil
		}
		taskstate.Update(t, func(state *taskstate.State) { state.Stop.GrantedAt = time.Now() })
		return store.UpdateTask(tx, t)
	})
	if err != nil {
		return false, fmt.Errorf("grant the replacement of task %s: %w", taskID, err)
	}
	return may, nil
}
