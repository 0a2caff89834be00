// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/sirupsen/logrus"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// Docker's defaults.
const (
	dockerInterval = 30 * time.Second
	dockerRetries  = 3
)

// probeRules returns those that a service is known to get.
func (c Completer) probeRules(spec *swarm.ServiceSpec) policy.Probe {
	if spec.Labels[policy.Label] == "" && c.deployed[spec.Name] == nil {
		return c.project.ClusterLevel.Grants().Probe
	}
	return policy.Of(spec.Labels).Probe
}

// allowStart tells the daemon to give a healthcheck as much time as Docker does. deployed is the service's current spec, or nil.
func allowStart(spec *swarm.ServiceSpec, deployed *swarm.ContainerSpec, rules policy.Probe) {
	hc := spec.TaskTemplate.ContainerSpec.Healthcheck
	if hc == nil || len(hc.Test) < 2 {
		return
	}
	facts.MarkDockerTimes(spec)
	if rules.ShortTimes || hc.StartPeriod != 0 || deployed == nil || deployed.Healthcheck == nil {
		return
	}
	if hasLabelBelow(spec.TaskTemplate.ContainerSpec.Labels, "satl.health.") {
		return // they may contradict a start period
	}
	// Release 0.5.0 wrote this start period instead. It stays, so that an unchanged file restarts nothing.
	interval, retries := cmp.Or(hc.Interval, dockerInterval), time.Duration(cmp.Or(hc.Retries, dockerRetries))
	if period := interval * min(retries, math.MaxInt64/interval); period == deployed.Healthcheck.StartPeriod {
		hc.StartPeriod = period
	}
}

// warnOfProbeDefaults says that the probe of a published service gets stricter defaults than in Docker Compose.
func warnOfProbeDefaults(name string, spec *swarm.ServiceSpec) {
	hc := spec.TaskTemplate.ContainerSpec.Healthcheck
	published := spec.EndpointSpec != nil && len(spec.EndpointSpec.Ports) > 0
	if !published || hc == nil || len(hc.Test) < 2 {
		return
	}
	if hc.Interval == 0 || hc.Timeout == 0 || hc.Retries == 0 {
		logrus.Warnf("services.%s.healthcheck: because it publishes a port, what it leaves unset of interval, timeout and retries "+
			"is stricter than in Docker Compose: see 'satl health explain %s'", name, spec.Name)
	}
}

const labelInherit = "satl.health.inherit"

// keepPresetTimes gives an inherited probe the times of the preset instead of Docker's, if the service has these or is to get them.
func keepPresetTimes(spec *swarm.ServiceSpec, deployed *swarm.ContainerSpec, rules policy.Probe) {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	hasThem := deployed != nil && deployed.Labels[labelInherit] == "auto" && spec.Labels[policy.Label] == ""
	if labels[labelInherit] == "docker" && (hasThem || rules.ShortTimes) {
		labels[labelInherit] = "auto"
	}
}

// inheritProbe gives a service the HEALTHCHECK of its image if the file relies on that: by a healthcheck without
// a test, or because another service waits for this one to be healthy.
func (p *Project) inheritProbe(s *types.ServiceConfig) {
	hc := s.HealthCheck
	if hc != nil && (hc.Disable || len(hc.Test) > 0) {
		return
	}
	if hasProbeLabel(s.Labels) {
		return
	}
	if hc != nil || p.awaitsHealthOf(s) {
		s.Labels[labelInherit] = "docker"
	}
}

// awaitsHealthOf reports whether a service of any profile waits until s is healthy.
func (p *Project) awaitsHealthOf(s *types.ServiceConfig) bool {
	if isJob(*s) {
		return false // it waits for the job's end, and the image's probe is probably meant for a server
	}
	return len(p.awaited(s.Name, depends.Healthy)) > 0
}

func hasProbeLabel(labels map[string]string) bool {
	return hasLabelBelow(labels, "satl.health.") || hasLabelBelow(labels, "satl.ready.")
}

func hasLabelBelow(labels map[string]string, prefix string) bool {
	for name := range labels {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}
