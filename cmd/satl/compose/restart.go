// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/route"
)

// allowEnd lets a service complete if the file neither asks for restarts nor describes a server.
func (p *Project) allowEnd(s types.ServiceConfig, spec *swarm.ServiceSpec) {
	if p.Invalid != nil { // it was read as a stack file
		return
	}
	stated := s.Restart != "" || spec.TaskTemplate.RestartPolicy != nil
	if stated || isJob(s) || isServer(s) {
		return
	}
	facts.MarkMayComplete(spec)
}

// isServer reports whether the file gives a service a port, a route or a probe.
func isServer(s types.ServiceConfig) bool {
	if len(s.Ports) > 0 || len(s.Expose) > 0 || route.In(s.Labels) || s.Deploy != nil && route.In(s.Deploy.Labels) {
		return true
	}
	if hc := s.HealthCheck; hc != nil && !hc.Disable && len(hc.Test) > 1 {
		return true
	}
	return hasProbeLabel(s.Labels)
}
