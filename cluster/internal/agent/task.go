// SPDX-License-Identifier: BSD-2-Clause

package agent

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/equality"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

const (
	// retryDelay follows a temporary error of a controller, unless the task changes first.
	retryDelay = time.Second
	// failureDelay is how long the report is held back that a task is to be replaced. Most have ended by
	// then, so that a failure costs one write.
	failureDelay = time.Second
	// settledAfter is how long a task is well before its reports say since when. Most have made their last one by then,
	// so their conditions stay empty.
	settledAfter = time.Minute
)

// Controller runs one task.
type Controller interface {
	exec.Controller
	exec.ContainerStatuser
	exec.ControllerLogs
	// Condition returns the task's condition, with the text for Status.Err in a state that is not final. The
	// channel is closed when they may have changed.
	Condition(state api.TaskState) (c condition.Condition, text string, changed <-chan struct{})
}

// task is a task that is assigned to this node. One goroutine owns it: see Agent.run.
type task struct {
	controller Controller    // nil if the executor has refused it
	wake       chan struct{} // latest has changed
	condemned  time.Time     // since when it is to be replaced
	// These are guarded by Agent.mu, and replaced, not modified.
	latest    *api.Task // the assignment; nil once the task is removed
	status    *api.TaskStatus
	wellSince time.Time // zero until a second status in a row says that it is well
}

// add begins to run a task from the state that the store has. The caller holds the lock.
func (a *Agent) add(assigned *api.Task) {
	t := &task{wake: make(chan struct{}, 1), latest: assigned, status: &assigned.Status}
	a.tasks[assigned.ID] = t
	controller, status, err := exec.Resolve(a.ctx, assigned, a.Executor)
	if err == nil {
		t.controller = controller.(Controller) // SwarmKit fixes the type of the result
	}
	a.running.Go(func() {
		if err != nil {
			a.report(t, *status)
		} else {
			a.run(t, *assigned)
		}
	})
	a.added.Notify()
}

// remove has a task's goroutine remove it. The caller holds the lock.
func (a *Agent) remove(t *task) {
	delete(a.tasks, t.latest.ID)
	delete(a.unsent, t.latest.ID)
	t.latest = nil
	loop.Nudge(t.wake)
}

// run moves a task towards its desired state, one call of its controller at a time, until it is removed.
// A new assignment interrupts the call, and the next one begins at once.
func (a *Agent) run(t *task, current api.Task) {
	log := a.Log.With("task_id", current.ID)
	check := func(what string, err error) {
		if err != nil && !errors.Is(err, context.Canceled) {
			log.Error("cannot "+what+" task", "err", err)
		}
	}
	defer func() { check("release", t.controller.Close()) }()
	if current.Status.State > api.TaskStateRunning { // the leader may have given up on it while this node was away
		check("stop", t.controller.Shutdown(a.ctx))
	}
	for updated, pause := false, time.Duration(0); a.ctx.Err() == nil; {
		ctx, interrupt := context.WithCancel(a.ctx)
		var status *api.TaskStatus
		var err error
		called, update := current, updated
		done := loop.Go(func() {
			if update {
				check("update", t.controller.Update(ctx, &called))
			} else if pause > 0 {
				loop.Sleep(ctx, pause)
			}
			if status, err = exec.Do(ctx, &called, t.controller); errors.Is(err, exec.ErrTaskNoop) {
				<-ctx.Done()
			}
		})
		removed := false
		for updated = false; !loop.Closed(done); {
			changed, due := a.watch(t, &current)
			select {
			case <-changed:
			case <-due:
			case <-done:
			case <-t.wake:
				a.mu.Lock()
				latest := t.latest
				a.mu.Unlock()
				if removed = latest == nil; removed {
					interrupt()
				} else if latest.DesiredState >= current.DesiredState && !equality.TasksEqualStable(latest, &current) {
					current, updated = *latest, true
					current.Status = called.Status
					interrupt()
				}
			}
		}
		interrupt()
		if removed {
			check("remove", t.controller.Remove(a.ctx))
			return
		}
		if current.Status, pause = *status, 0; errors.Is(err, exec.ErrTaskRetry) {
			pause = retryDelay
		}
	}
}

// watch reports a task's status with its condition, and says when to do that again.
func (a *Agent) watch(t *task, current *api.Task) (changed <-chan struct{}, due <-chan time.Time) {
	status := current.Status
	c, text, next := t.controller.Condition(status.State)
	if c.Put(&status); status.State <= api.TaskStateRunning {
		if c.Stop == condition.Ended || current.DesiredState >= api.TaskStateShutdown {
			return next, nil // the final status follows, and a write now would delay it
		}
		if c.Health != condition.Replaceable {
			t.condemned = time.Time{}
		} else if t.condemned = cmp.Or(t.condemned, time.Now()); time.Since(t.condemned) < failureDelay {
			return next, time.After(failureDelay - time.Since(t.condemned))
		}
		status.Err, changed = text, next
		a.renewProcess(t, &status)
	}
	a.report(t, status)
	return changed, nil
}

// renewProcess gives the status of a running task its present process. A container can start again during one call of its controller.
func (a *Agent) renewProcess(t *task, status *api.TaskStatus) {
	if status.State != api.TaskStateRunning {
		return
	}
	now, err := t.controller.ContainerStatus(a.ctx)
	if err == nil && now != nil && now.PID != 0 { // otherwise the status of the last call stays
		status.RuntimeStatus = &api.TaskStatus_Container{Container: now}
	}
}

// report sends a status if it says something new. A final one is never replaced.
func (a *Agent) report(t *task, status api.TaskStatus) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if t.latest == nil || t.status.State > api.TaskStateRunning || condition.Same(status, condition.WithWellSince(*t.status, time.Time{})) {
		return
	}
	if t.wellSince = t.stillWellSince(status); !t.wellSince.IsZero() && time.Since(t.wellSince) >= settledAfter {
		status = condition.WithWellSince(status, t.wellSince)
	}
	status.Timestamp, status.AppliedAt = ptypes.MustTimestampProto(time.Now()), nil
	t.status, a.unsent[t.latest.ID] = &status, &status
	a.reported.Notify()
}

// stillWellSince returns since when a task is well, if its next status continues that, or zero. The caller holds the lock.
func (t *task) stillWellSince(next api.TaskStatus) time.Time {
	if !condition.Well(next) || !condition.Well(*t.status) {
		return time.Time{}
	}
	return cmp.Or(t.wellSince, condition.Of(&api.Task{Status: *t.status}).WellSince, swarmspec.Time(t.status.Timestamp))
}
