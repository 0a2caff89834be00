// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"math"
	"strings"
	"time"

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
	for name := range c.Labels {
		if strings.HasPrefix(name, "satl.health.") {
			return // the file was written for satld
		}
	}
	if deployed != nil && deployed.Healthcheck != nil && deployed.Healthcheck.StartPeriod == 0 {
		return // an unchanged file restarts nothing
	}
	hc.StartPeriod = interval * min(retries, math.MaxInt64/interval)
}
