// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"cmp"
	"strconv"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

const labelUnrouteAfter = healthcheck.LabelPrefix + "unroute-after"

// origins collects the settings of a spec in its stored form.
type origins struct {
	*swarm.ServiceSpec
	list []satl.Setting
}

// Settings returns the effective values of a spec in its stored form, with their origins. service has that spec, or is
// nil if there is none yet.
func (k *Checker) Settings(spec *swarm.ServiceSpec, probe healthcheck.Policy, service *api.Service) []satl.Setting {
	o, cluster := origins{ServiceSpec: spec}, k.clusterLabels()
	o.addLevel(cluster)
	if probe.Probed && !probe.Settings.Readiness {
		image, _ := imageConfig(spec.TaskTemplate.ContainerSpec.Image, k.Images)
		o.addProbe(probe.Settings, image.Healthcheck)
	}
	if hasJobMode(spec) {
		return o.list
	}
	d := traits.Describe(traits.FromRequest(spec), traits.Seen{})
	if service != nil {
		none := &Change{Current: service, Next: &service.Spec, k: k, request: &Request{k: k}}
		d = none.traitsOf(none.Next, none.seenBefore())
	}
	o.addRollouts(d)
	o.addLabel("restart-max-delay", restart.LabelMaxDelay, "none", policy.MaxDelay, nil)
	o.addLabel("eject", healthcheck.LabelEject, "false", policy.Eject, policy.Inherited(nil, cluster))
	o.addLabel("dns-vip", swarmspec.LabelNameVIP, "false", policy.NameVIP, cluster)
	return o.list
}

// add adds a setting. unset is its origin if the spec has no value.
func (o *origins) add(name, value string, setting policy.Settings, inSpec bool, unset satl.Origin) {
	origin := unset
	switch {
	case !inSpec:
	case !facts.Unchosen(o.Labels).Has(setting):
		origin = satl.FromSpec
	default:
		origin = satl.FromPolicy
	}
	o.list = append(o.list, satl.Setting{Name: name, Value: value, Origin: origin})
}

func (o *origins) addLevel(cluster map[string]string) {
	level, origin := policy.Of(policy.Inherited(o.Labels, cluster)).Level, satl.FromDefault
	if _, chosen := chosenIn(o.Labels); chosen {
		origin = satl.FromSpec
	} else if cluster[policy.Label] == level.String() {
		origin = satl.FromCluster
	}
	o.list = append(o.list, satl.Setting{Name: "preset", Value: level.String(), Origin: origin})
}

// addLabel adds a label of the service, for which the cluster may have a default.
func (o *origins) addLabel(name, label, byDefault string, setting policy.Settings, cluster map[string]string) {
	unset := satl.FromDefault
	if cluster[label] != "" {
		unset = satl.FromCluster
	}
	o.add(name, cmp.Or(o.Labels[label], cluster[label], byDefault), setting, o.Labels[label] != "", unset)
}

func (o *origins) addProbe(s healthcheck.Settings, image *v1.HealthConfig) {
	c, inherits := o.TaskTemplate.ContainerSpec, probeSpec(o.ServiceSpec).Inherits()
	own, image := cmp.Or(c.Healthcheck, &container.HealthConfig{}), cmp.Or(image, &v1.HealthConfig{})
	unset := func(inImage bool) satl.Origin {
		switch {
		case inherits && inImage:
			return satl.FromImage
		case s.Profile != healthcheck.Docker:
			return satl.FromProfile
		case inherits && policy.Of(o.Labels).Derived.Has(policy.Inherit):
			return satl.FromPolicy
		}
		return satl.FromDefault
	}
	if inherits {
		o.add("health-inherit", "true", policy.Inherit, true, satl.FromDefault)
	}
	o.add("health-interval", s.Interval.String(), policy.Interval, own.Interval != 0, unset(image.Interval != 0))
	o.add("health-timeout", s.Timeout.String(), policy.Timeout, own.Timeout != 0, unset(image.Timeout != 0))
	o.add("health-retries", strconv.Itoa(s.Retries), policy.Retries, own.Retries != 0 || c.Labels[labelUnrouteAfter] != "", unset(image.Retries != 0))
	if limit := c.Labels[labelStartLimit]; limit != "" {
		o.add("health-start-limit", limit, policy.StartLimit|policy.Recovery, true, satl.FromDefault)
	}
	if after := c.Labels[labelReplaceAfter]; after != "" {
		o.add("health-replace-after", after, policy.ReplaceAfter, true, satl.FromDefault)
	}
}

func (o *origins) addRollouts(d traits.Description) {
	unset, derived := &swarm.UpdateConfig{Parallelism: 1}, policy.Of(o.Labels).Derived
	update, rollback := cmp.Or(o.UpdateConfig, unset), cmp.Or(o.RollbackConfig, unset)
	overlaps := d.Order != traits.StopFirst
	orderOf := func(c *swarm.UpdateConfig, setting policy.Settings) string {
		if c.Order == "" || !overlaps && derived.Has(setting) { // what its tasks have found overrules satld's choice
			return swarm.UpdateOrderStopFirst
		}
		return c.Order
	}
	monitorOf := func(c *swarm.UpdateConfig) string {
		return cmp.Or(c.Monitor, swarmspec.Duration(defaults.Service.Update.Monitor)).String()
	}
	o.add("update-order", orderOf(update, policy.UpdateOrder), policy.UpdateOrder, update.Order != "", satl.FromDefault)
	chosen := update.Parallelism != 1 || facts.OneByOne(o.Labels) || derived == 0 && o.UpdateConfig != nil
	if waves := derived.Has(policy.UpdateMonitor) && update.Delay == 0 && overlaps && !d.Members; waves && !chosen {
		o.add("update-parallelism", "1, then in waves", policy.Parallelism, false, satl.FromPolicy)
	} else {
		o.add("update-parallelism", strconv.FormatUint(update.Parallelism, 10), policy.Parallelism, chosen, satl.FromDefault)
	}
	o.add("update-monitor", monitorOf(update), policy.UpdateMonitor, update.Monitor != 0, satl.FromDefault)
	o.add("update-failure-action", cmp.Or(update.FailureAction, swarm.UpdateFailureActionPause), policy.FailureAction, update.FailureAction != "", satl.FromDefault)
	o.add("rollback-order", orderOf(rollback, policy.RollbackOrder), policy.RollbackOrder, rollback.Order != "", satl.FromDefault)
	o.add("rollback-monitor", monitorOf(rollback), policy.RollbackMonitor, rollback.Monitor != 0, satl.FromDefault)
}
