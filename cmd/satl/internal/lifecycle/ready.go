// SPDX-License-Identifier: BSD-2-Clause

package lifecycle

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/internal/deploy"
	"satld/internal/depends"
	"satld/internal/loop"
)

// successorLimit is how long the leader may take to create the next task of a service.
const successorLimit = 5 * time.Second

// AwaitDependency waits until a service that a deploy has written meets the condition of a one-off command.
func (p Project) AwaitDependency(ctx context.Context, d depends.Dependency) error {
	w := dependencyWatch{condition: d.Condition}
	for {
		services, err := p.Only([]string{d.Name}).Services(ctx)
		if len(services) == 0 {
			return cmp.Or(err, errors.New("it is not deployed"))
		}
		s := services[0]
		mayBeIdle := s.JobStatus != nil && d.Condition == depends.Started
		if mayBeIdle || deploy.IsScaledToZero(s.Spec) {
			return nil
		}
		which := filters.NewArgs(filters.Arg("service", s.ID))
		if s.UpdateStatus == nil || s.UpdateStatus.State != swarm.UpdateStateRollbackCompleted { // the daemon would refuse
			which.Add("_up-to-date", "true")
		}
		tasks, err := p.Daemon.TaskList(ctx, swarm.TaskListOptions{Filters: which})
		if err != nil {
			return err
		}
		if ready, err := w.observe(tasks, time.Now()); ready || err != nil {
			return err
		}
		if !loop.Sleep(ctx, poll) {
			return ctx.Err()
		}
	}
}

// dependencyWatch follows the tasks of a dependency.
type dependencyWatch struct {
	condition depends.Condition
	live      []string  // the tasks that had not ended at the last look
	lastLive  time.Time // when there were any, or the first look
}

// observe reports whether the tasks meet the condition. It returns an error if waiting is in vain.
func (w *dependencyWatch) observe(tasks []swarm.Task, now time.Time) (ready bool, _ error) {
	wasLive, cause := w.live, "it has no task"
	w.live = nil
	var failure error
	slices.SortFunc(tasks, func(a, b swarm.Task) int { return a.CreatedAt.Compare(b.CreatedAt) })
	for _, t := range tasks {
		ended := StateOf(t) == Exited
		if !ended {
			w.live = append(w.live, t.ID)
		}
		cause = cmp.Or(t.Status.Err, cause)
		justEnded := ended && slices.Contains(wasLive, t.ID)
		if t.Status.Err != "" && (justEnded || t.Status.State == swarm.TaskStateRunning) {
			failure = errors.New(t.Status.Err)
		}
	}
	if len(w.live) > 0 || w.lastLive.IsZero() {
		w.lastLive = now
	}
	switch {
	case w.isMet(tasks):
		return true, nil
	case failure != nil && w.condition != depends.Completed: // a migration may have further attempts
		return false, failure
	case now.Sub(w.lastLive) > successorLimit:
		return false, errors.New(cause)
	}
	return false, nil
}

// isMet takes the tasks oldest first.
func (w *dependencyWatch) isMet(tasks []swarm.Task) bool {
	allEnded := len(tasks) > 0 && len(w.live) == 0
	if allEnded && tasks[len(tasks)-1].Status.State == swarm.TaskStateComplete {
		return true
	}
	return slices.ContainsFunc(tasks, func(t swarm.Task) bool {
		runs := t.Status.State == swarm.TaskStateRunning && t.DesiredState == swarm.TaskStateRunning
		switch w.condition {
		case depends.Started:
			return StateOf(t) == Running || t.Status.State == swarm.TaskStateFailed
		case depends.Healthy:
			return runs && t.Status.Err == ""
		default:
			return false
		}
	})
}
