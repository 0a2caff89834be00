// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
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

// derivation is a spec, with all else that decides about its policy.
type derivation struct {
	*swarm.ServiceSpec
	current *api.Service      // nil at creation
	cluster map[string]string // its labels
	onHost  bool              // its tasks are in the host's network
}

// derive finds the policy of a service, and writes it into the spec that is about to be stored. Declare is its
// inverse. It also settles the service's facts.Record. current is the service to update, nil at creation.
func (k *Checker) derive(spec *swarm.ServiceSpec, current *api.Service) (warnings []string) {
	t := derivation{ServiceSpec: spec, current: current, cluster: k.clusterLabels()}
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

// wanted reports whether the service has the preset. One that has got it from the cluster keeps it.
func (t derivation) wanted() bool {
	if named := t.Labels[policy.Label]; named != "" {
		return named == policy.Production
	}
	return t.cluster[policy.Label] == policy.Production || facts.Unset(t.storedLabels()).Has(policy.Preset)
}

// hadPreset reports whether the stored spec has all defaults of the preset.
func (t derivation) hadPreset() bool { return policy.Of(t.storedLabels()).Level == policy.Full }

func (t derivation) apply() (warnings []string) {
	if t.TaskTemplate.ContainerSpec == nil {
		return nil // admitRuntime refuses it
	}
	t.Labels = maps.Clone(t.Labels) // the other specs of a deploy see these
	record := facts.OfRequest(t.ServiceSpec)
	oneByOne := record.OneByOne || t.asksOneByOne()
	Declare(t.ServiceSpec)
	complete := t.wanted() && t.mayReplaceTasks()
	applies := t.wanted() && !hasJobMode(t.ServiceSpec)
	record.OneByOne, record.Filled, record.Unset = applies && oneByOne, 0, 0
	if complete && t.Labels[policy.Label] == "" {
		putLabel(&t.Labels, policy.Label, policy.Production)
		record.Unset = policy.Preset
	}
	record.Settle(t.ServiceSpec, t.storedSpec()) // the defaults depend on the user's own settings only
	if applies {
		record.Filled = t.fill(complete)
	}
	if applies && complete {
		record.Unset |= shortenTimes(t.ServiceSpec)
	}
	if applies || facts.Unchosen(t.storedLabels()) != 0 {
		record.Unset |= t.unsetChoices()
	}
	record.Settle(t.ServiceSpec, t.storedSpec())
	switch before := t.storedLabels(); {
	case !applies:
	case policy.Of(before).Derived.Has(policy.UpdateOrder) && record.Unset.Has(policy.UpdateOrder):
		return []string{fmt.Sprintf("service %s: the preset changes its order to stop-first, because two of its tasks may now conflict: "+
			"if they do not, set start-first again%s", t.Name, how(t.ServiceSpec, startFirst))}
	case facts.Unset(before).Has(policy.UpdateOrder) && record.Filled.Has(policy.UpdateOrder):
		return []string{fmt.Sprintf("service %s: the preset changes its order to start-first: "+
			"if two of its tasks must never run at once, set stop-first%s", t.Name, how(t.ServiceSpec, stopFirst))}
	case complete && !t.hadPreset():
		return t.overruled()
	}
	return nil
}

// asksOneByOne reports whether a parallelism of 1 may be the user's. Docker's clients also send that value for an unset one.
func (t derivation) asksOneByOne() bool {
	if echoed := facts.Unchosen(t.Labels) != 0; !echoed {
		return facts.HasParallelismOne(t.ServiceSpec) && !facts.DeniesOneByOne(t.ServiceSpec)
	}
	stored := t.storedSpec()
	wasOther := stored != nil && stored.Update != nil && stored.Update.Parallelism != 1
	return wasOther && (t.UpdateConfig == nil || t.UpdateConfig.Parallelism == 1)
}

// shortenTimes gives the probe the times of a published service, and returns those that it has set. For a service
// that is published, the specification writes them into the spec.
func shortenTimes(spec *swarm.ServiceSpec) (shortened policy.Settings) {
	c := spec.TaskTemplate.ContainerSpec
	before := *cmp.Or(c.Healthcheck, &container.HealthConfig{})
	var applied string
	if c.Healthcheck, applied = healthcheck.TightenSpec(c.Healthcheck, c.Labels); applied == "" || len(publishedPorts(spec)) > 0 {
		return 0
	}
	if before.Interval != c.Healthcheck.Interval {
		shortened |= policy.Interval
	}
	if before.Timeout != c.Healthcheck.Timeout {
		shortened |= policy.Timeout
	}
	if before.Retries != c.Healthcheck.Retries {
		shortened |= policy.Retries
	}
	return shortened
}

// storedLabels returns the labels of the service to update, or nil.
func (t derivation) storedLabels() map[string]string {
	if t.current == nil {
		return nil
	}
	return t.current.Spec.Annotations.Labels
}

// storedSpec returns the spec of the service to update, or nil.
func (t derivation) storedSpec() *api.ServiceSpec {
	if t.current == nil {
		return nil
	}
	return &t.current.Spec
}

// unsetChoices returns the unset settings for which the store has Docker's defaults.
func (t derivation) unsetChoices() (unset policy.Settings) {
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
func (t derivation) fill(complete bool) (filled policy.Settings) {
	for _, d := range derivedSettings {
		if d.ofTasks && !complete {
			continue
		}
		if d.applies(t) && d.fill(t.ServiceSpec) {
			filled |= d.name
		}
	}
	return filled
}

// mayReplaceTasks reports whether the preset may change the tasks' template. The cluster's preset restarts nothing,
// so it waits for an update that replaces the tasks anyway.
func (t derivation) mayReplaceTasks() bool {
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
func (t derivation) overruled() []string {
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
