// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"github.com/docker/docker/api/types/container"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/guess"
	"satld/internal/model/route"
)

// SpecOf returns what declares the probe of a task in the cluster's store.
func SpecOf(t *api.Task) Spec {
	c := t.Spec.GetContainer()
	if c == nil {
		return Spec{}
	}
	ofService := t.ServiceAnnotations.Labels
	spec := Spec{Labels: c.Labels, TargetPort: targetPort(t.Endpoint), Guesses: guess.In(ofService), RouteHost: route.FirstHost(ofService)}
	if h := c.Healthcheck; h != nil {
		spec.Healthcheck = &container.HealthConfig{
			Test:          h.Test,
			Interval:      duration(h.Interval),
			Timeout:       duration(h.Timeout),
			Retries:       int(h.Retries),
			StartPeriod:   duration(h.StartPeriod),
			StartInterval: duration(h.StartInterval),
		}
	}
	return spec
}

// targetPort returns the first target port of an endpoint, 0 if it has none.
func targetPort(e *api.Endpoint) uint16 {
	if e == nil {
		return 0
	}
	ports := e.Ports
	if e.Spec != nil && len(e.Spec.Ports) > 0 {
		ports = e.Spec.Ports // in the order of the spec
	}
	if len(ports) == 0 {
		return 0
	}
	return uint16(ports[0].TargetPort)
}

// duration converts a duration of the store. One that is out of range is unset.
func duration(d *gogotypes.Duration) time.Duration {
	out, err := gogotypes.DurationFromProto(d)
	if err != nil {
		return 0
	}
	return out
}
