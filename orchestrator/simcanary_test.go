// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/snapshot"
	"satld/swarmspec"
)

// promote promotes the canaries as the API does, and returns why that is refused.
func (s *sim) promote() (refusal error) {
	s.update(func(tx store.Tx) error {
		if refusal = Promote(tx, "web", time.Now()); errdefs.IsConflict(refusal) {
			return nil
		}
		s.watch.allowed.Store(releaseOf(&store.GetService(tx, "web").Spec.Task), true)
		return refusal
	})
	return refusal
}

// standby returns the status that a running task has for its kind of canary.
func standby(t *api.Task) string {
	if swarmspec.CanaryOf(t) == swarmspec.CanaryStandby {
		return condition.TextStandby
	}
	return ""
}

func (s *sim) servingOf(image string) []*api.Task {
	return slices.DeleteFunc(s.serving(), func(t *api.Task) bool { return imageOf(t) != image })
}

// releaseOf identifies a spec among those of a simulation.
func releaseOf(spec *api.TaskSpec) string {
	return fmt.Sprint(spec.GetContainer().Image, "/", spec.ForceUpdate)
}

// releases checks that a spec gets ordinary tasks only after a promotion, as long as older ones
// could run instead. It does not use the planner's own idea of the canary phase.
func (w *watcher) releases(s *snapshot.Snapshot, after map[string]*api.Task) {
	config, _ := swarmspec.CanariesOf(s.Service.Spec.Annotations.Labels)
	ordinary := func(t *api.Task) bool { return t.DesiredState <= api.TaskStateRunning && !isCanary(t) && !standsIn(t) }
	older := false
	for _, t := range w.before {
		older = older || ordinary(t)
	}
	for _, t := range after {
		release, was := releaseOf(&t.Spec), w.before[t.ID]
		if _, known := w.allowed.Load(release); known || !ordinary(t) {
			continue
		}
		w.allowed.Store(release, true)
		switch {
		case release != releaseOf(&s.Service.Spec.Task):
			w.violation("task %s of the discarded spec %s is no canary", t.ID, release)
		case config.Count == 0 || s.Rollout.IsRollback() || !older && was == nil:
		case was == nil || config.PromoteAfter == 0 || !isSound(was) || s.Now.Sub(swarmspec.Time(was.Status.Timestamp)) < config.PromoteAfter:
			w.violation("task %s of %s is no canary, and nothing has promoted it", t.ID, release)
		}
	}
}

// isSound reports whether a task serves, or would if it were not a canary.
func isSound(t *api.Task) bool {
	return serving(t) || t.Status.State == api.TaskStateRunning && isCanary(t) && condition.Of(t).Traffic() == condition.Standby
}

// successor checks what a task that follows a failed one says about delay and budget.
func (w *watcher) successor(s *snapshot.Snapshot, sl *snapshot.Slot, t *api.Task) {
	// Twice, because its predecessor may have been a stand-in that failed before it was due.
	if p := restart.PolicyOf(t); labelTime(t, taskstate.LabelDue).After(s.Now.Add(2 * max(p.Delay, p.Backoff.Max))) {
		w.violation("task %s is due after the longest delay", t.ID)
	}
	for _, o := range stored(sl.Tasks) {
		if was := w.before[o.ID]; was != nil && was.DesiredState <= api.TaskStateRunning && o.DesiredState > api.TaskStateRunning && condition.Of(o).Excused() &&
			releaseOf(&o.Spec) == releaseOf(&t.Spec) &&
			(tallyOf(t).Count > tallyOf(o).Count || label(t, taskstate.LabelFailed) != label(was, taskstate.LabelFailed)) {
			w.violation("the excused failure of task %s has counted", o.ID)
		}
	}
}
