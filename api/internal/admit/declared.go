// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"maps"
	"reflect"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/swarm"

	"satld/healthcheck"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// Declare turns a stored spec back into what its user wrote. A client may also have read the stored form, and changed
// it. So a setting stays if it has another value than satld's.
func Declare(spec *swarm.ServiceSpec) {
	if c := spec.TaskTemplate.ContainerSpec; c == nil || facts.Unchosen(spec.Labels) == 0 {
		return
	}
	record := facts.OfRequest(spec)
	spec.Labels, spec.TaskTemplate.ContainerSpec.Labels = maps.Clone(spec.Labels), maps.Clone(spec.TaskTemplate.ContainerSpec.Labels)
	removeTimes(spec.TaskTemplate.ContainerSpec, record.Unset)
	for _, d := range derivedSettings {
		if record.Filled.Has(d.name) {
			d.remove(spec)
		}
		if record.Unset.Has(d.name) && d.reset != nil {
			d.reset(spec)
		}
	}
	if record.Unset.Has(policy.Preset) && spec.Labels[policy.Label] == policy.Production {
		delete(spec.Labels, policy.Label)
	}
	removeEmptyRollouts(spec, record.OneByOne)

	unchosen := facts.HasParallelismOne(spec) && !record.OneByOne
	record.Filled, record.Unset, record.OneByOne = 0, 0, false
	if unchosen { // only satl sends such a spec
		record.Unset = policy.Parallelism
	}
	record.PutLabels(spec)
}

// DeclareForFlags is Declare for a command line that goes on to change the spec. If the settings for updates or rollbacks
// were missing, one flag would make it fill in Docker's defaults for all of them, which would then count as the user's.
func DeclareForFlags(spec *swarm.ServiceSpec) {
	stored := facts.OfRequest(spec)
	if Declare(spec); !stored.Filled.Has(^policy.RolloutRules) {
		return
	}
	rollout(&spec.UpdateConfig)
	rollout(&spec.RollbackConfig)
	record := facts.OfRequest(spec)
	record.Unset, record.OneByOne = policy.Parallelism, stored.OneByOne
	record.PutLabels(spec)
}

// removeTimes undoes shortenTimes.
func removeTimes(c *swarm.ContainerSpec, shortened policy.Settings) {
	if c.Healthcheck == nil || !shortened.Has(policy.Interval|policy.Timeout|policy.Retries) {
		return
	}
	own := *c.Healthcheck
	clearTimes(&own, own, shortened)
	derived, _ := healthcheck.TightenSpec(&own, c.Labels)
	c.Healthcheck = new(*c.Healthcheck)
	if clearTimes(c.Healthcheck, *derived, shortened); reflect.DeepEqual(c.Healthcheck, &container.HealthConfig{}) {
		c.Healthcheck = nil
	}
}

// clearTimes unsets some settings of a probe, if they have the given values.
func clearTimes(hc *container.HealthConfig, values container.HealthConfig, settings policy.Settings) {
	if settings.Has(policy.Interval) && hc.Interval == values.Interval {
		hc.Interval = 0
	}
	if settings.Has(policy.Timeout) && hc.Timeout == values.Timeout {
		hc.Timeout = 0
	}
	if settings.Has(policy.Retries) && hc.Retries == values.Retries {
		hc.Retries = 0
	}
}

// removeEmptyRollouts removes settings for updates and rollbacks that only existed for satld's values.
func removeEmptyRollouts(spec *swarm.ServiceSpec, oneByOne bool) {
	hadOne, empty := facts.HasParallelismOne(spec), swarm.UpdateConfig{Parallelism: 1}
	if u := spec.UpdateConfig; u != nil && *u == empty {
		spec.UpdateConfig = nil
	}
	pausing := swarm.UpdateConfig{Parallelism: 1, FailureAction: swarm.UpdateFailureActionPause}
	if r := spec.RollbackConfig; r != nil && (*r == empty || *r == pausing) {
		spec.RollbackConfig = nil
	}
	switch onlyChoice := oneByOne && hadOne && !facts.HasParallelismOne(spec); {
	case onlyChoice && spec.UpdateConfig == nil:
		spec.UpdateConfig = &empty
	case onlyChoice:
		spec.RollbackConfig = &empty
	}
}
