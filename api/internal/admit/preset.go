// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
)

// presetTarget is a spec, with what else decides about its defaults.
type presetTarget struct {
	*swarm.ServiceSpec
	current *api.Service      // nil at creation
	cluster map[string]string // its labels
	onHost  bool              // its tasks are in the host's network
}

// ApplyPreset writes the defaults of the service's or the cluster's preset into a spec, and removes those
// that no longer apply. It also settles the service's facts.Record. current is the service to update, nil at creation.
func (k *Checker) ApplyPreset(spec *swarm.ServiceSpec, current *api.Service) (warnings []string) {
	t := presetTarget{ServiceSpec: spec, current: current, cluster: k.clusterLabels()}
	if t.wanted() {
		t.onHost = slices.ContainsFunc(taskNetworks(spec), func(at swarm.NetworkAttachmentConfig) bool { return k.isHostNetwork(at.Target) })
	}
	return t.apply()
}

func (k *Checker) clusterLabels() (labels map[string]string) {
	if s := k.Cluster.Store(); s != nil {
		s.View(func(tx store.ReadTx) {
			if c := storepeek.Cluster(tx); c != nil {
				labels = c.Spec.Annotations.Labels
			}
		})
	}
	return labels
}

func (t presetTarget) wanted() bool {
	return cmp.Or(t.Labels[policy.Label], t.cluster[policy.Label]) == policy.Production
}

// hadPreset reports whether the stored spec has all defaults of the preset.
func (t presetTarget) hadPreset() bool {
	return t.current != nil && policy.Of(t.current.Spec.Annotations.Labels).Level == policy.Full
}

func (t presetTarget) apply() (warnings []string) {
	c := t.TaskTemplate.ContainerSpec
	if c == nil {
		return nil // admitRuntime refuses it
	}
	t.Labels = maps.Clone(t.Labels) // the other specs of a deploy see these
	overlapped, record := startsFirst(t.UpdateConfig), facts.OfRequest(t.ServiceSpec)
	touched := record.Filled|record.Unset != 0
	if touched {
		t.removeFilled(record)
	}
	complete := t.wanted() && t.mayReplaceTasks()
	if complete {
		putLabel(&t.Labels, policy.Label, policy.Production)
	}
	applies := t.wanted() && !hasJobMode(t.ServiceSpec)
	record.OneByOne = applies && (record.OneByOne || t.asksOneByOne(record))
	record.Filled = 0
	record.Settle(t.ServiceSpec, t.storedSpec()) // the defaults depend on the user's own settings only
	if applies {
		record.Filled = t.fill(complete)
	}
	beginsToOverlap := (record.Unset & record.Filled).Has(policy.UpdateOrder)
	if touched || applies {
		record.Unset = t.unsetChoices()
	}
	record.Settle(t.ServiceSpec, t.storedSpec())
	if !applies {
		return nil
	}
	if complete {
		c.Healthcheck, _ = healthcheck.TightenSpec(c.Healthcheck, c.Labels)
	}
	if overlapped && !startsFirst(t.UpdateConfig) {
		return []string{fmt.Sprintf("service %s: the preset changes its order to stop-first, because two of its tasks may now conflict: "+
			"if they do not, set start-first again%s", t.Name, how(t.ServiceSpec, startFirst))}
	}
	if beginsToOverlap {
		return []string{fmt.Sprintf("service %s: the preset changes its order to start-first: "+
			"if two of its tasks must never run at once, set stop-first%s", t.Name, how(t.ServiceSpec, stopFirst))}
	}
	if complete && !t.hadPreset() {
		return t.overruled()
	}
	return nil
}

// asksOneByOne reports whether a parallelism of 1 may be the user's. Docker's clients also send that value for an unset one.
func (t presetTarget) asksOneByOne(record facts.Record) bool {
	if echoed := record.Filled|record.Unset != 0; !echoed {
		return facts.HasParallelismOne(t.ServiceSpec) && !facts.DeniesOneByOne(t.ServiceSpec)
	}
	stored := t.storedSpec()
	wasOther := stored != nil && stored.Update != nil && stored.Update.Parallelism != 1
	return wasOther && (t.UpdateConfig == nil || t.UpdateConfig.Parallelism == 1)
}

// storedSpec returns the spec of the service to update, or nil.
func (t presetTarget) storedSpec() *api.ServiceSpec {
	if t.current == nil {
		return nil
	}
	return &t.current.Spec
}

// unsetChoices returns facts.Record.Unset.
func (t presetTarget) unsetChoices() (unset policy.Settings) {
	if u := t.UpdateConfig; u != nil && u.Order == "" {
		unset |= policy.UpdateOrder
	}
	if u := t.UpdateConfig; u != nil && u.FailureAction == "" {
		unset |= policy.FailureAction
	}
	if r := t.RollbackConfig; r != nil && r.Order == "" {
		unset |= policy.RollbackOrder
	}
	return unset
}

// fill writes the defaults that apply, and returns them. Those of the tasks need complete.
func (t presetTarget) fill(complete bool) (filled policy.Settings) {
	for _, d := range presetDefaults {
		if d.ofTasks && !complete {
			continue
		}
		if d.applies(t) && d.fill(t.ServiceSpec) {
			filled |= d.name
		}
	}
	return filled
}

// removeFilled leaves the spec with only the user's own settings.
func (t presetTarget) removeFilled(record facts.Record) {
	for _, d := range presetDefaults {
		if record.Filled.Has(d.name) {
			d.remove(t.ServiceSpec)
		}
		if record.Unset.Has(d.name) && d.reset != nil {
			d.reset(t.ServiceSpec)
		}
	}
	if u := t.UpdateConfig; u != nil && *u == (swarm.UpdateConfig{Parallelism: 1}) {
		t.UpdateConfig = nil
	}
	if r := t.RollbackConfig; r != nil && *r == (swarm.UpdateConfig{Parallelism: 1, FailureAction: swarm.UpdateFailureActionPause}) {
		t.RollbackConfig = nil
	}
}

// mayReplaceTasks reports whether the preset may change the tasks' template. The cluster's preset restarts nothing,
// so it waits for an update that replaces the tasks anyway.
func (t presetTarget) mayReplaceTasks() bool {
	if t.current == nil || policy.Of(t.Labels).Level == policy.Full || t.hadPreset() {
		return true
	}
	if t.TaskTemplate.ForceUpdate != t.current.Spec.Task.ForceUpdate {
		return true
	}
	name, digest, _ := strings.Cut(t.TaskTemplate.ContainerSpec.Image, "@")
	oldName, oldDigest, _ := strings.Cut(objects.ImageOf(t.current.Spec.Task), "@")
	if digest != "" && oldDigest != "" {
		return digest != oldDigest
	}
	return strings.TrimSuffix(name, ":latest") != strings.TrimSuffix(oldName, ":latest")
}

// overruled warns of Docker's defaults in the spec. Clients fill these in, so the user may not have chosen them.
func (t presetTarget) overruled() []string {
	var changes []remedy.Change
	if t.mayOverlap() && !startsFirst(t.UpdateConfig) {
		changes = append(changes, startFirst)
	}
	if t.UpdateConfig.FailureAction == swarm.UpdateFailureActionPause {
		changes = append(changes, remedy.FailureAction.To(swarm.UpdateFailureActionRollback))
	}
	if len(changes) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("service %s keeps its own settings for updates; to get those of the preset, set them%s", t.Name, how(t.ServiceSpec, changes...))}
}

// hasJobMode reports whether a service has numbered runs instead of rollouts, so that other settings apply. A
// migration has rollouts, and keeps its preset: a change of its tasks would run it again.
func hasJobMode(spec *swarm.ServiceSpec) bool { return traits.RequestLifetime(spec) == traits.JobMode }

// putLabel sets a label in a map, which may be nil.
func putLabel(labels *map[string]string, name, value string) {
	if *labels == nil {
		*labels = make(map[string]string)
	}
	(*labels)[name] = value
}
