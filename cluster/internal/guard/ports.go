// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"cmp"
	"iter"
	"reflect"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/model/portaddr"
	"satld/swarmspec"
)

// checkClaims refuses a spec with a port or a route of another service. old is nil for a new service.
func checkClaims(old *api.Service, spec *api.ServiceSpec, services iter.Seq[*api.Service]) error {
	return cmp.Or(checkPorts(old, spec, services), checkRoutes(old, spec, services))
}

func checkRoutes(old *api.Service, spec *api.ServiceSpec, services iter.Seq[*api.Service]) error {
	if taken := swarmspec.TakenRoute(cmp.Or(old, &api.Service{}), spec, services); taken != nil {
		return status.Error(codes.InvalidArgument, taken.String())
	}
	return nil
}

// checkPorts refuses a spec whose ports overlap each other, or those of other services. It replaces
// SwarmKit's check, which knows no addresses, and keeps its words. old is nil for a new service.
func checkPorts(old *api.Service, spec *api.ServiceSpec, services iter.Seq[*api.Service]) error {
	if !choosesPorts(spec) || old != nil && reflect.DeepEqual(spec.Endpoint, old.Spec.Endpoint) {
		return nil
	}
	if err := portaddr.CheckDistinct(spec.Endpoint.Ports); err != nil {
		return status.Error(codes.InvalidArgument, err.Error())
	}
	claims := portaddr.Claims[*api.Service]{}
	for other := range services {
		if old != nil && other.ID == old.ID {
			continue
		}
		if other.Spec.Endpoint != nil {
			claims.Add(other, other.Spec.Endpoint.Ports...)
		}
		if other.Endpoint != nil {
			claims.Add(other, other.Endpoint.Ports...)
		}
	}
	for _, p := range spec.Endpoint.Ports {
		if rival, found := claims.Rival(p); found {
			kind := "an ingress port"
			if rival.PublishMode == api.PublishModeHost {
				kind = "a host-published port"
			}
			return status.Errorf(codes.InvalidArgument, "port '%d' is already in use by service '%s' (%s) as %s%s",
				p.PublishedPort, rival.Holder.Spec.Annotations.Name, rival.Holder.ID, kind, rival.Where(p))
		}
	}
	return nil
}

// choosesPorts reports whether a spec asks for a published port by its number.
func choosesPorts(spec *api.ServiceSpec) bool {
	return spec != nil && spec.Endpoint != nil && slices.ContainsFunc(spec.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishedPort != 0 })
}

// withoutNumbers returns a spec whose ports SwarmKit takes for automatic ones, which it does not compare.
func withoutNumbers(spec *api.ServiceSpec) *api.ServiceSpec {
	if !choosesPorts(spec) {
		return spec
	}
	hidden := *spec
	hidden.Endpoint = spec.Endpoint.Copy()
	for _, p := range hidden.Endpoint.Ports {
		p.PublishedPort = 0
	}
	return &hidden
}
