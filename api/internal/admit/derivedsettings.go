// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"maps"
	"strings"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/healthcheck"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

const (
	labelStartLimit   = healthcheck.LabelPrefix + "start-limit"
	labelReplaceAfter = healthcheck.LabelPrefix + "replace-after"

	labelReadyStartLimit = "satl.ready.start-limit"

	// derivedMonitor is enough for two failed probes of a published service.
	derivedMonitor = 15 * time.Second
)

// derivedSetting is a setting that satld chooses unless the user has.
type derivedSetting struct {
	name    policy.Settings
	applies func(derivation) bool
	setting
}

// derivedSettings is the table of docs/reference/health/defaults.md.
var derivedSettings = []derivedSetting{
	{policy.Eject, clusterAllows(healthcheck.LabelEject), serviceLabel(healthcheck.LabelEject, "true")},
	{policy.NameVIP, derivation.wantsVirtualIP, serviceLabel(swarmspec.LabelNameVIP, "true")},
	{policy.MaxDelay, always, serviceLabel(restart.LabelMaxDelay, "1m")},
	{policy.UpdateOrder, derivation.mayOverlap, choice(func(s *swarm.ServiceSpec) *string { return &rollout(&s.UpdateConfig).Order }, swarm.UpdateOrderStartFirst, swarm.UpdateOrderStopFirst)},
	{policy.FailureAction, always, choice(func(s *swarm.ServiceSpec) *string { return &rollout(&s.UpdateConfig).FailureAction }, swarm.UpdateFailureActionRollback, swarm.UpdateFailureActionPause)},
	{policy.UpdateMonitor, always, field(func(s *swarm.ServiceSpec) *time.Duration { return &rollout(&s.UpdateConfig).Monitor }, derivedMonitor)},
	{policy.RollbackOrder, derivation.updatesStartFirst, choice(func(s *swarm.ServiceSpec) *string { return &rollout(&s.RollbackConfig).Order }, swarm.UpdateOrderStartFirst, swarm.UpdateOrderStopFirst)},
	{policy.RollbackMonitor, derivation.updatesStartFirst, field(func(s *swarm.ServiceSpec) *time.Duration { return &rollout(&s.RollbackConfig).Monitor }, derivedMonitor)},
	{policy.Inherit, derivation.lacksProbe, probeLabel(healthcheck.LabelInherit, "auto")},
	{policy.Recovery, derivation.recoversData, probeLabel(labelStartLimit, policy.RecoveryLimit)},
	{policy.StartLimit, derivation.replacesByCount, probeLabel(labelStartLimit, "5m")},
	{policy.ReadyStartLimit, derivation.hasOnlyReadiness, probeLabel(labelReadyStartLimit, "5m")},
	{policy.ReplaceAfter, derivation.isSoleWithData, probeLabel(labelReplaceAfter, "5m")},
}

// setting is one value in a spec.
type setting struct {
	fill   func(*swarm.ServiceSpec) bool // sets it, unless it is set or would contradict others
	remove func(*swarm.ServiceSpec)      // unsets it, unless it has another value
	reset  func(*swarm.ServiceSpec)      // likewise for the value that the store makes of an unset one; nil if there is none
}

func field[T comparable](of func(*swarm.ServiceSpec) *T, value T) setting {
	var unset T
	return setting{
		fill: func(s *swarm.ServiceSpec) bool {
			if *of(s) != unset {
				return false
			}
			*of(s) = value
			return true
		},
		remove: func(s *swarm.ServiceSpec) {
			if *of(s) == value {
				*of(s) = unset
			}
		},
	}
}

// choice is a field for which the store has Docker's default if it is unset.
func choice(of func(*swarm.ServiceSpec) *string, value, dockers string) setting {
	s := field(of, value)
	s.reset = field(of, dockers).remove
	return s
}

// rollout returns the settings of updates or rollbacks, and creates Docker's if there are none.
func rollout(c **swarm.UpdateConfig) *swarm.UpdateConfig {
	if *c == nil {
		*c = &swarm.UpdateConfig{Parallelism: 1}
	}
	return *c
}

func serviceLabel(name, value string) setting {
	// A growing delay must not let failures leave the user's window before they reach the limit.
	valid := func(s *swarm.ServiceSpec) bool {
		return name != restart.LabelMaxDelay || admitBackoff(s) == nil && windowWarning(s) == nil
	}
	return label(func(s *swarm.ServiceSpec) *map[string]string { return &s.Labels }, name, value, valid)
}

func probeLabel(name, value string) setting {
	valid := func(s *swarm.ServiceSpec) bool {
		_, err := healthcheck.Resolve(probeSpec(s))
		return err == nil
	}
	return label(func(s *swarm.ServiceSpec) *map[string]string { return &s.TaskTemplate.ContainerSpec.Labels }, name, value, valid)
}

func label(of func(*swarm.ServiceSpec) *map[string]string, name, value string, valid func(*swarm.ServiceSpec) bool) setting {
	remove := func(s *swarm.ServiceSpec) {
		if (*of(s))[name] == value {
			delete(*of(s), name)
		}
	}
	fill := func(s *swarm.ServiceSpec) bool {
		if _, set := (*of(s))[name]; set {
			return false
		}
		putLabel(of(s), name, value)
		if !valid(s) {
			remove(s)
			return false
		}
		return true
	}
	return setting{fill: fill, remove: remove}
}

func always(derivation) bool { return true }

func clusterAllows(label string) func(derivation) bool {
	return func(t derivation) bool { return t.cluster[label] != "false" }
}

func (t derivation) wantsVirtualIP() bool {
	if t.onHost || t.EndpointSpec != nil && t.EndpointSpec.Mode == swarm.ResolutionModeDNSRR {
		return false
	}
	if t.cluster[swarmspec.LabelNameVIP] == "true" {
		// The user's choice applies without a label. Only a database needs satld's, which bypasses the virtual IP.
		_, hasData := t.description().Written()
		return hasData
	}
	return clusterAllows(swarmspec.LabelNameVIP)(t)
}

func (t derivation) description() traits.Description {
	return traits.Describe(traits.FromRequest(t.ServiceSpec), traits.Seen{HostNetwork: t.onHost})
}

func (t derivation) mayOverlap() bool { return t.description().Overlap == traits.Freely }

func (t derivation) updatesStartFirst() bool { return startsFirst(t.UpdateConfig) }

// lacksProbe reports whether the spec says nothing about a probe, not even that it wants none.
func (t derivation) lacksProbe() bool {
	c := t.TaskTemplate.ContainerSpec
	if c.Healthcheck != nil && len(c.Healthcheck.Test) > 0 || c.Labels[healthcheck.LabelPrefix+"profile"] != "" {
		return false
	}
	p, err := healthcheck.Resolve(probeSpec(t.ServiceSpec))
	return err == nil && !p.Probed
}

// replacesByCount reports whether a few failures of the probe replace a task. The other profiles are patient by themselves.
func (t derivation) replacesByCount() bool {
	p, _ := healthcheck.Resolve(probeSpec(t.ServiceSpec)) // admitHealth reports an error
	byCount := p.Settings.Profile == healthcheck.Docker || p.Settings.Profile == healthcheck.Gate
	return p.ReplaceAfter > 0 && byCount
}

func (t derivation) hasOnlyReadiness() bool {
	p, _ := healthcheck.Resolve(probeSpec(t.ServiceSpec)) // admitHealth reports an error
	return p.Settings.Readiness
}

// recoversData reports whether a start may include the recovery from a crash. No database is updated start-first.
func (t derivation) recoversData() bool {
	_, writes := t.description().Written()
	if !writes || !t.replacesByCount() {
		return false
	}
	// The choice of start-first alone must not replace the tasks, which would run two of them on the data.
	recovered := t.wasFull() && t.keepsMounts() && policy.Of(t.storedLabels()).Derived.Has(policy.Recovery)
	return recovered || !t.updatesStartFirst()
}

func (t derivation) isSoleWithData() bool {
	if !t.recoversData() || t.Mode.Global != nil {
		return false
	}
	if t.wasFull() && t.keepsMounts() { // scaling must not replace tasks
		had := policy.Of(t.storedLabels()).Derived.Has(policy.ReplaceAfter)
		if had || t.keepsProbeLabels() {
			return had
		}
	}
	r := t.Mode.Replicated
	return r == nil || r.Replicas == nil || *r.Replicas <= 1
}

// keepsMounts reports whether an update is neither forced, nor adds or removes a mount.
func (t derivation) keepsMounts() bool {
	old := t.current.Spec.Task
	return old.ForceUpdate == t.TaskTemplate.ForceUpdate && len(old.GetContainer().Mounts) == len(t.TaskTemplate.ContainerSpec.Mounts)
}

// keepsProbeLabels reports whether the tasks have the same health labels as before the update.
func (t derivation) keepsProbeLabels() bool {
	ofProbe := func(labels map[string]string) map[string]string {
		labels = maps.Clone(labels)
		maps.DeleteFunc(labels, func(name, _ string) bool { return !strings.HasPrefix(name, healthcheck.LabelPrefix) })
		return labels
	}
	return maps.Equal(ofProbe(t.current.Spec.Task.GetContainer().Labels), ofProbe(t.TaskTemplate.ContainerSpec.Labels))
}
