// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/route"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// derivation is a spec, with all else that decides about its policy.
type derivation struct {
	*swarm.ServiceSpec
	current    *api.Service      // nil at creation
	cluster    map[string]string // its labels
	oldManager string            // the name of a manager with release 0.7.0, if there is one
	onHost     bool              // its tasks are in the host's network
	replaces   bool              // the update replaces its tasks in any case; only set if that decides about its level
}

// derivationOf describes a spec. current is the service to update, nil at creation.
func (k *Checker) derivationOf(spec *swarm.ServiceSpec, current *api.Service) derivation {
	return derivation{ServiceSpec: spec, current: current, cluster: k.clusterLabels(), oldManager: k.oldManager(), onHost: k.OnHost(spec)}
}

// OnHost reports whether the tasks of a spec are in the host's network.
func (k *Checker) OnHost(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(taskNetworks(spec), func(at swarm.NetworkAttachmentConfig) bool { return k.isHostNetwork(at.Target) })
}

func (k *Checker) oldManager() (name string) {
	if s := k.Cluster.Store(); s != nil {
		s.View(func(tx store.ReadTx) {
			for n := range storepeek.EachNode(tx) {
				if swarmspec.DropsDefaults(n) && n.ID != k.NodeID() { // its own description may be from before the upgrade
					name = swarmspec.NodeName(n)
				}
			}
		})
	}
	return name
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

// level returns the level that the service gets. Defaults restart nothing, so they wait for an update that replaces
// its tasks anyway, or that takes the user's choice back. They never take Full away.
func (t derivation) level() policy.Level {
	if own, chosen := chosenIn(t.Labels); chosen {
		return own
	}
	stored := policy.Of(t.storedLabels()).Level
	_, wasChosen := chosenIn(t.storedLabels())
	if t.current != nil && !wasChosen && (stored == policy.Full || !t.replaces) {
		return stored
	}
	if level, chosen := policy.Named(t.cluster); chosen {
		return level
	}
	if t.oldManager != "" { // an unchanged file that it deploys would replace the tasks, and run the jobs again
		if wasChosen {
			return policy.Specification
		}
		return stored
	}
	if facts.OfCompose(t.Labels) || facts.IsMigration(t.Labels) || route.In(t.Labels) {
		return policy.Full
	}
	return policy.SafeRollouts
}

// chosenIn returns the level that the user has written into the labels of a service.
func chosenIn(labels map[string]string) (level policy.Level, chosen bool) {
	level, chosen = policy.Named(labels)
	return level, chosen && (level != policy.Full || !facts.Unset(labels).Has(policy.Preset))
}

// awaitsReplacement reports whether the service would get another level if the update replaced its tasks.
func (t derivation) awaitsReplacement() bool {
	replaced := t
	replaced.replaces = true
	return replaced.level() != t.level()
}

// derives returns the settings that satld chooses. Those of the cluster's preset that restart nothing do not wait.
func (t derivation) derives(level policy.Level) policy.Settings {
	_, chosen := chosenIn(t.Labels)
	switch {
	case hasJobMode(t.ServiceSpec):
		return 0
	case !chosen && policy.Of(t.cluster).Level == policy.Full:
		return level.Derives() | policy.OfRollouts | policy.OfTraffic
	case level == policy.SafeRollouts && route.In(t.Labels): // until it gets Full; only an ejection frees the requests on a task that hangs
		return level.Derives() | policy.Eject
	}
	return level.Derives()
}

// wasFull reports whether the stored spec has the settings of policy.Full.
func (t derivation) wasFull() bool { return policy.Of(t.storedLabels()).Level == policy.Full }

// apply finds the policy of a service, and writes it into the spec that is about to be stored. Declare is its
// inverse. It also settles the service's facts.Record.
func (t derivation) apply() (warning remedy.Advice) {
	if t.TaskTemplate.ContainerSpec == nil {
		return nil // admitRuntime refuses it
	}
	t.Labels = maps.Clone(t.Labels) // the other specs of a deploy see these
	record := facts.OfRequest(t.ServiceSpec)
	oneByOne := record.OneByOne || t.asksOneByOne()
	Declare(t.ServiceSpec)
	level := t.level()
	derives := t.derives(level)
	record.OneByOne, record.Filled, record.Unset = derives != 0 && oneByOne, 0, 0
	if level == policy.Full && t.Labels[policy.Label] == "" {
		putLabel(&t.Labels, policy.Label, policy.Production)
		record.Unset = policy.Preset
	}
	mixed := t.oldManager != ""
	record.Settle(t.ServiceSpec, t.storedSpec(), mixed) // the defaults depend on the user's own settings only
	record.Filled = t.fill(derives)
	if level == policy.SafeRollouts {
		record.Filled |= policy.RolloutRules
	}
	if derives.Has(policy.OfProbe) {
		record.Unset |= shortenTimes(t.ServiceSpec)
	}
	if derives != 0 || facts.Unchosen(t.storedLabels()) != 0 {
		record.Unset |= t.unsetChoices()
	}
	record.Settle(t.ServiceSpec, t.storedSpec(), mixed)
	if t.replaces {
		return t.newLevel(level)
	}
	if t.current == nil && mixed && cmp.Or(t.Labels[policy.Label], t.cluster[policy.Label]) == "" {
		return remedy.Sayf("service %s gets the defaults of release 0.7.0, because manager %s runs that release", t.Name, t.oldManager)
	}
	return t.newOrder(record, derives)
}

// newLevel tells the user that an existing service has got other defaults.
func (t derivation) newLevel(level policy.Level) remedy.Advice {
	if level == policy.Specification {
		return remedy.Sayf("service %s now has Swarm's defaults for updates, because the cluster has the preset none", t.Name)
	}
	what := "an update starts the new task first where two may overlap, and rolls back if it fails"
	if level == policy.Full {
		what += ", and the probe tells a busy or recovering task from a broken one"
	}
	text := fmt.Sprintf("service %s now has satld's defaults for what you have left unset: %s. To keep the earlier behaviour, turn them off", t.Name, what)
	return ask(t.ServiceSpec, text, remedy.Policy.To(policy.None))
}

// newOrder tells the user that satld has changed an order that it had chosen.
func (t derivation) newOrder(record facts.Record, derives policy.Settings) remedy.Advice {
	switch before := t.storedLabels(); {
	case derives == 0:
	case policy.Of(before).Derived.Has(policy.UpdateOrder) && record.Unset.Has(policy.UpdateOrder):
		return ask(t.ServiceSpec, "service "+t.Name+": satld changes its order to stop-first, because two of its tasks may now conflict: "+
			"if they do not, set start-first again", startFirst)
	case facts.Unset(before).Has(policy.UpdateOrder) && record.Filled.Has(policy.UpdateOrder):
		return ask(t.ServiceSpec, "service "+t.Name+": satld changes its order to start-first: "+
			"if two of its tasks must never run at once, set stop-first", stopFirst)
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
func (t derivation) storedLabels() map[string]string { return labelsOrNil(t.current) }

func labelsOrNil(s *api.Service) map[string]string {
	if s == nil {
		return nil
	}
	return s.Spec.Annotations.Labels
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

// fill writes those of some defaults that apply, and returns them.
func (t derivation) fill(some policy.Settings) (filled policy.Settings) {
	for _, d := range derivedSettings {
		if some.Has(d.name) && d.applies(t) && d.fill(t.ServiceSpec) {
			filled |= d.name
		}
	}
	return filled
}

// hasJobMode reports whether a service has numbered runs instead of rollouts, so that other settings apply. A
// migration has rollouts, and keeps its policy: a change of its tasks would run it again.
func hasJobMode(spec *swarm.ServiceSpec) bool { return traits.RequestLifetime(spec) == traits.JobMode }

// putLabel sets a label in a map, which may be nil.
func putLabel(labels *map[string]string, name, value string) {
	if *labels == nil {
		*labels = make(map[string]string)
	}
	(*labels)[name] = value
}
