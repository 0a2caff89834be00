// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/preset"
)

// relabelPlanner keeps healthcheck.LiveLabels, the back-off, the dependencies and the facts up to date in running tasks, whose
// copy of them counts. It usually leaves starting tasks for later, because an update interrupts their start.
type relabelPlanner struct{ *snapshot }

// withDefaults returns the labels of a service, with the cluster's defaults for those that it lacks.
func (s *snapshot) withDefaults(labels map[string]string) map[string]string {
	if s.Cluster == nil {
		return labels
	}
	cluster, all := s.Cluster.Spec.Annotations.Labels, map[string]string{}
	if preset.In(cluster) && labels[preset.Label] == "" {
		all[preset.Label] = preset.Production
	}
	if eject := cluster[healthcheck.LabelEject]; eject == "true" || eject == "" && preset.In(all) {
		all[healthcheck.LabelEject] = "true"
	}
	if len(all) == 0 {
		return labels
	}
	maps.Copy(all, labels)
	return all
}

func (r relabelPlanner) plan() (changes []Change, next time.Time) {
	if changes = r.identifyExisting(); len(changes) > 0 {
		return changes, time.Time{}
	}
	if changes = r.shareProbeFit(); len(changes) > 0 {
		return changes, time.Time{}
	}
	if changes = r.noteLasting(); len(changes) > 0 {
		return changes, time.Time{}
	}
	want, ofAll := r.withDefaults(r.Service.Spec.Annotations.Labels), append(healthcheck.LiveLabels(), LabelMaxDelay, LabelResetAfter)
	ofCurrent := append(slices.Clone(ofAll), depends.LabelCompose, facts.Label)
	for _, sl := range r.slots {
		for _, t := range sl.live() {
			liveLabels := ofCurrent
			if r.outdated[t.ID] {
				liveLabels = ofAll // an old version keeps its own dependencies
			}
			stale := func(key string) bool { return t.ServiceAnnotations.Labels[key] != want[key] }
			// A task that waits for its peers may never finish its start without that label.
			due := t.Status.State == api.TaskStateRunning || t.Status.State == api.TaskStateStarting && stale(healthcheck.LabelNotReady)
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
			relabelled := t.Copy()
			relabelled.ServiceAnnotations.Labels = labels
			changes = append(changes, Change{Reason: "labels changed", Update: []*api.Task{relabelled}})
		}
	}
	return changes, time.Time{}
}
