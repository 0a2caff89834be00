// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/preset"
)

// Docker's defaults, and the longest wait between the first probes of a task.
const (
	dockerInterval = 30 * time.Second
	dockerRetries  = 3
	startInterval  = 5 * time.Second
)

// allowStart gives a healthcheck without a start period as much time as Docker does. satld probes a starting task more
// often, so its retries would be used up sooner. deployed is the service's current spec, or nil.
func allowStart(spec *swarm.ServiceSpec, deployed *swarm.ContainerSpec) {
	c := spec.TaskTemplate.ContainerSpec
	hc := c.Healthcheck
	if hc == nil || len(hc.Test) < 2 || preset.In(spec.Labels) {
		return
	}
	interval, retries := cmp.Or(hc.Interval, dockerInterval), time.Duration(cmp.Or(hc.Retries, dockerRetries))
	if hc.StartPeriod != 0 || hc.StartInterval != 0 || interval <= startInterval {
		return
	}
	if hasLabelBelow(c.Labels, "satl.health.") {
		return // the file was written for satld
	}
	if deployed != nil && deployed.Healthcheck != nil && deployed.Healthcheck.StartPeriod == 0 {
		return // an unchanged file restarts nothing
	}
	hc.StartPeriod = interval * min(retries, math.MaxInt64/interval)
}

// inheritProbe gives a service the HEALTHCHECK of its image if the file relies on that: by a healthcheck without
// a test, or because another service waits for this one to be healthy.
func (p *Project) inheritProbe(s *types.ServiceConfig) {
	hc := s.HealthCheck
	if hc != nil && (hc.Disable || len(hc.Test) > 0) {
		return
	}
	if hasLabelBelow(s.Labels, "satl.health.") || hasLabelBelow(s.Labels, "satl.ready.") {
		return
	}
	if hc != nil || p.awaitsHealthOf(s) {
		s.Labels["satl.health.inherit"] = "docker"
	}
}

// awaitsHealthOf reports whether a service of any profile waits until s is healthy.
func (p *Project) awaitsHealthOf(s *types.ServiceConfig) bool {
	if s.Deploy != nil && strings.HasSuffix(s.Deploy.Mode, "-job") {
		return false // it waits for the job's end, and the image's probe is probably meant for a server
	}
	for _, other := range p.model.AllServices() {
		if other.DependsOn[s.Name].Condition == types.ServiceConditionHealthy {
			return true
		}
	}
	return false
}

func hasLabelBelow(labels map[string]string, prefix string) bool {
	for name := range labels {
		if strings.HasPrefix(name, prefix) {
			return true
		}
	}
	return false
}
