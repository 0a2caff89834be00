// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
)

// Docker's defaults.
const (
	dockerInterval = 30 * time.Second
	dockerRetries  = 3
)

// allowStart tells the daemon to give a healthcheck as much time as Docker does. deployed is the service's current spec, or nil.
func allowStart(spec *swarm.ServiceSpec, deployed *swarm.ContainerSpec) {
	hc := spec.TaskTemplate.ContainerSpec.Healthcheck
	if hc == nil || len(hc.Test) < 2 {
		return
	}
	facts.MarkDockerTimes(spec)
	if policy.Of(spec.Labels).Probe.ShortTimes || hc.StartPeriod != 0 || deployed == nil || deployed.Healthcheck == nil {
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

const labelInherit = "satl.health.inherit"

// shortenInherited gives an inherited probe satld's times instead of Docker's, unless that would replace the tasks
// of an unchanged file, or the file has turned satld's defaults off.
func shortenInherited(spec *swarm.ServiceSpec, deployed *swarm.ContainerSpec) {
	labels := spec.TaskTemplate.ContainerSpec.Labels
	level, chosen := policy.Named(spec.Labels)
	hasDockers := deployed != nil && deployed.Labels[labelInherit] == "docker"
	if labels[labelInherit] == "docker" && (level == policy.Full || !chosen && !hasDockers) {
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
