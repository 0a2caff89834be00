// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"slices"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/route"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

// The planners of this file change tasks in place, so that these need no restart.

// planReplicaIDs gives their IDs to the tasks that are older than the service's, so that they keep their volumes,
// and to those that get another number after a scale-down.
func planReplicaIDs(s *snapshot.Snapshot) (intents []intent.Intent) {
	service := replica.In(s.Service.Spec.Annotations.Labels)
	if service == "" || s.Global || !traits.FromStore(&s.Service.Spec).KeepsUnnamed() {
		return nil
	}
	for _, t := range s.Live {
		own, wanted := replica.Of(t.Task), s.ReplicaIn(t.Slot.Number, service)
		// A task that has started without unnamed volumes has no further use for the ID of its former stack.
		outgrown := own.IsDerived() && wanted.IsGiven() && t.Runs() && !replica.HasVolumes(t.Task)
		if wanted == "" || wanted.Number() == own.Number() && !outgrown || renewed(s, t, service) {
			continue
		}
		identified := t.Edit()
		identified.Annotations.Labels = wanted.Put(t.Annotations.Labels)
		intents = append(intents, intent.Update("task keeps its volumes", identified))
	}
	return intents
}

// renewed reports whether the ID of a service is meant to leave the volumes of a task behind. One that is taken from
// a container of the service is not.
func renewed(s *snapshot.Snapshot, t *snapshot.Task, service replica.ID) bool {
	gaveID := func(o *snapshot.Task) bool { return replica.OfContainer(swarmspec.ContainerID(o.ID)) == service }
	return t.Spec.ForceUpdate != s.Service.Spec.Task.ForceUpdate && !s.Tasks.Any(gaveID)
}

// planProbeFit passes what is known about the probe of the image to the live tasks that know less.
func planProbeFit(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Live {
		if labels := t.ServiceAnnotations.Labels; policy.FitIn(labels).Optional() && s.ProbeFit().Overrules(labels) {
			informed := t.Edit()
			informed.ServiceAnnotations.Labels = s.ProbeFit().Put(labels)
			intents = append(intents, intent.Update("the image's probe was tried", informed))
		}
	}
	return intents
}

// planLasting records that a task of a Compose service without the key restart has lasted: on the service's
// tasks, and in its revision. See facts.BriefRun.
func planLasting(s *snapshot.Snapshot) []intent.Intent {
	if !facts.MayComplete(&s.Service.Spec) {
		return nil
	}
	unmarked := s.Tasks.Only(func(t *snapshot.Task) bool { return !t.State.Restart.Lasted && facts.TaskMayComplete(t.Task) })
	witness := unmarked.First(lasted)
	if witness == nil {
		return nil
	}
	write := intent.Write{Reason: "service has lasted", Revisions: revision.Read(s.Tx, s.Service).WithLasted()}
	for _, t := range unmarked {
		if t == witness || t.Live {
			marked := t.Edit()
			marked.State.Restart.Lasted = true
			write.Update = append(write.Update, marked)
		}
	}
	return []intent.Intent{write}
}

// lasted reports whether the node of a task has seen it run for longer than a one-time command. The time of its
// status is no evidence: that may be out of date. Nodes of release 0.6.0 only report the length of a run.
func lasted(t *snapshot.Task) bool {
	c := condition.Of(t.Task)
	return c.Lasted || t.Completed() && c.Ran >= facts.BriefRun
}

// planLabels keeps healthcheck.LiveLabels, the back-off, the dependencies, the facts and the routes up to date in running tasks, whose
// copy of them counts. It usually leaves starting tasks for later, because an update interrupts their start.
func planLabels(s *snapshot.Snapshot) (intents []intent.Intent) {
	want, ofAll := s.WithDefaults(s.Service.Spec.Annotations.Labels), append(healthcheck.LiveLabels(), restart.LabelMaxDelay, restart.LabelResetAfter)
	ofCurrent := append(slices.Clone(ofAll), depends.LabelCompose, facts.Label, route.Label)
	for _, t := range s.Live {
		liveLabels := ofCurrent
		if t.Outdated {
			liveLabels = ofAll // an old version keeps its own dependencies, and the route that its probe may need
		}
		stale := func(key string) bool { return t.ServiceAnnotations.Labels[key] != want[key] }
		// A task that waits for its peers may never finish its start without that label.
		due := t.Runs() || t.Reported == snapshot.Starting && stale(healthcheck.LabelNotReady)
		if !due || !slices.ContainsFunc(liveLabels, stale) {
			continue
		}
		labels := make(map[string]string)
		maps.Copy(labels, t.ServiceAnnotations.Labels)
		for _, key := range liveLabels {
			if labels[key] = want[key]; want[key] == "" {
				delete(labels, key)
			}
		}
		relabelled := t.Edit()
		relabelled.ServiceAnnotations.Labels = labels
		intents = append(intents, intent.Update("labels changed", relabelled))
	}
	return intents
}

// planLimits gives running tasks new limits and reservations, so that a spec that changes nothing
// else replaces none of them. If a node lacks room for a larger reservation, or refuses the limits
// because a task uses too much, the rollout replaces the task.
func planLimits(s *snapshot.Snapshot) (intents []intent.Intent) {
	free, wanted := view.Room{}, specs.Limits(&s.Service.Spec.Task)
	maps.Copy(free, s.Free)
	for _, t := range s.Live.Only((*snapshot.Task).Runs) {
		own := &t.State.Resize
		if own.Previous != nil && condition.Of(t.Task).Cause == condition.LimitsRefused {
			intents = append(intents, restoreLimits(t))
			continue
		}
		triedBefore := own.Refused != nil && *own.Refused == wanted
		if !t.Outdated || triedBefore {
			continue
		}
		resized := t.Edit()
		resized.Task = specs.Resized(t.Task, &s.Service.Spec.Task)
		growth := specs.Growth(&t.Spec, &resized.Spec)
		if specs.Differs(resized.Task, t.State, s.Service, t.Node) || !free.Fits(t.NodeID, growth) {
			continue
		}
		free[t.NodeID] = free[t.NodeID].Minus(growth)
		if previous := specs.Limits(&t.Spec); previous != wanted {
			resized.State.Resize.Previous = &previous
		}
		intents = append(intents, intent.Update("limits changed", resized))
	}
	return intents
}

// restoreLimits gives a task its previous limits, because its node has refused the new ones. The task
// is then outdated, and if it ends before the rollout reaches it, its successor gets limits that work.
func restoreLimits(t *snapshot.Task) intent.Write {
	restored := t.Edit()
	restored.Spec, restored.State.Resize = *t.Spec.Copy(), taskstate.Resize{Refused: new(specs.Limits(&t.Spec))}
	specs.SetLimits(&restored.Spec, *t.State.Resize.Previous)
	return intent.Update(t.Status.Err, restored)
}
