// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/facts"
	"satld/internal/model/portaddr"
	"satld/internal/model/replica"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/route"
	"satld/internal/model/traits"
	"satld/network"
	"satld/traffic"
	"satld/traffic/redirect"
)

// LabelProxyProtocol is SatL's service label. Tasks are replaced when it changes.
const LabelProxyProtocol = "satl.publish.proxy_protocol"

// ServiceNames returns a service as a backend that has only names, in the networks that
// its tasks get, except the ingress network. get finds a network by its ID.
func ServiceNames(s *api.Service, get func(id string) *api.Network) traffic.Backend {
	b := traffic.Backend{ServiceID: s.ID, ServiceName: s.Spec.Annotations.Name, BypassesVirtualIP: BypassesVirtualIP(&s.Spec)}
	b.ResolvesToReplica, b.KeepsName = ResolvesToReplica(&s.Spec), keepsName(&s.Spec)
	if c := s.Spec.Task.GetContainer(); c != nil {
		b.App = traffic.AppOf(c.Labels)
	}
	if routes := route.Of(s.Spec.Annotations.Labels); len(routes) > 0 {
		b.Site = &route.Site{Routes: routes, Stopped: facts.Stopped(&s.Spec)}
	}
	for _, spec := range Serving(s) {
		for _, e := range endpointsOf(spec, get) {
			if !slices.ContainsFunc(b.Endpoints, func(o traffic.Endpoint) bool { return o.NetworkID == e.NetworkID }) {
				b.Endpoints = append(b.Endpoints, e)
			}
		}
	}
	return b
}

func endpointsOf(spec *api.ServiceSpec, get func(id string) *api.Network) (endpoints []traffic.Endpoint) {
	for _, a := range attachmentsOf(spec) {
		if n := get(a.Target); n != nil && traits.IsHostNetwork(n) {
			return nil
		}
		endpoints = append(endpoints, traffic.Endpoint{NetworkID: a.Target, Aliases: a.Aliases})
	}
	if len(endpoints) == 0 {
		return []traffic.Endpoint{{NetworkID: network.DefaultID}}
	}
	return endpoints
}

// Serving returns the specs whose tasks may serve: that of a service and, until its rollout has completed, the previous one.
func Serving(s *api.Service) []*api.ServiceSpec {
	if s.PreviousSpec == nil || s.JobStatus != nil || rolloutstate.Of(s.UpdateStatus).Settled() {
		return []*api.ServiceSpec{&s.Spec}
	}
	return []*api.ServiceSpec{&s.Spec, s.PreviousSpec}
}

// HasVirtualIP reports whether a spec asks for a virtual IP in each of its networks.
func HasVirtualIP(spec *api.ServiceSpec) bool {
	return spec.Endpoint == nil || spec.Endpoint.Mode == api.ResolutionModeVirtualIP
}

// SameVirtualIPs reports whether two specs have the same networks and mode of resolution.
func SameVirtualIPs(a, b *api.ServiceSpec) bool {
	sameNetwork := func(x, y *api.NetworkAttachmentConfig) bool { return x.Target == y.Target }
	return HasVirtualIP(a) == HasVirtualIP(b) && slices.EqualFunc(attachmentsOf(a), attachmentsOf(b), sameNetwork)
}

// HasName reports whether a service has a name or an alias, in any case.
func HasName(spec *api.ServiceSpec, name string) bool {
	return strings.EqualFold(spec.Annotations.Name, name) || slices.ContainsFunc(attachmentsOf(spec), func(a *api.NetworkAttachmentConfig) bool {
		return slices.ContainsFunc(a.Aliases, func(alias string) bool { return strings.EqualFold(alias, name) })
	})
}

func attachmentsOf(spec *api.ServiceSpec) []*api.NetworkAttachmentConfig {
	if len(spec.Task.Networks) > 0 {
		return spec.Task.Networks
	}
	return spec.Networks // from older clients
}

// RemoteBackend returns a task of another node as the traffic system sees it. It serves
// if the task is RUNNING and should stay so. ok is false if nothing can be sent to the task.
func RemoteBackend(t *api.Task) (b traffic.Backend, ok bool) {
	labels := t.ServiceAnnotations.Labels
	if _, _, err := healthcheck.Drain(labels); err != nil {
		return b, false // it cannot be running
	}
	b = traffic.Backend{
		ContainerID: ContainerID(t.ID), Name: naming.Task(t), TaskID: t.ID, Replica: string(replica.Of(t)),
		ServiceID: t.ServiceID, ServiceName: t.ServiceAnnotations.Name, Slot: t.Slot,
		NotReadyNames: labels[healthcheck.LabelNotReady] == "true", FailOpen: labels[healthcheck.LabelFailOpen] == "true",
		KeepConnections: labels[healthcheck.LabelKeepConnections] == "true",
	}.With(condition.Standing{Traffic: storedTraffic(t)})
	CanaryOf(t).Mark(&b)
	if labels[route.Label] != "" {
		b.RoutePort = condition.Of(t).RoutePort
	}
	b.ComposeName = replica.Task{Stack: labels[dockerlabel.Stack], Service: b.ServiceName, Key: labels[replica.LabelKey], Slot: t.Slot}.Name()
	if t.Slot == 0 { // every node gets this, so it has only what is needed
		b.NodeID = t.NodeID
	}
	if c := t.Spec.GetContainer(); c != nil {
		b.App = traffic.AppOf(c.Labels)
	}
	for _, at := range t.Networks {
		p, has := AttachmentAddr(at)
		if at.Network == nil || !has || !IsOverlay(at.Network) {
			continue
		}
		e := traffic.Endpoint{NetworkID: at.Network.ID, Addr: p.Addr(), Aliases: at.Aliases, Nameless: at.Network.Spec.Ingress}
		subnet, subnet6 := SubnetsOf(at.Network.IPAM)
		e.Addr6 = network.OverlayAddr6(subnet, subnet6, e.Addr)
		if e.Nameless { // the first endpoint gets published traffic
			b.Endpoints = append([]traffic.Endpoint{e}, b.Endpoints...)
		} else {
			b.Endpoints = append(b.Endpoints, e)
		}
	}
	if t.Endpoint != nil {
		for _, p := range t.Endpoint.Ports {
			if p.PublishMode == api.PublishModeIngress && p.PublishedPort != 0 {
				b.Ports = append(b.Ports, Ports(p)...)
			}
		}
	}
	b.Ports = SetProxyProtocol(redirect.SortedPorts(b.Ports), labels)
	return b, len(b.Endpoints) > 0
}

// storedTraffic returns which connections a task gets if its node has nothing against it.
func storedTraffic(t *api.Task) condition.Traffic {
	switch {
	case t.Status.State < api.TaskStateStarting, t.Status.State > api.TaskStateRunning:
		return condition.NoProcess
	case t.Status.State == api.TaskStateStarting:
		return condition.Starting
	case t.DesiredState > api.TaskStateRunning:
		return condition.Excluded
	}
	return condition.Serves
}

// Ports returns a published port as the packet filter needs it: once for each of its addresses.
func Ports(p *api.PortConfig) (ports []redirect.Port) {
	port := redirect.Port{Proto: strings.ToLower(p.Protocol.String()), Published: uint16(p.PublishedPort), Target: uint16(p.TargetPort)}
	for _, addr := range portaddr.Addrs(p.Name) {
		port.HostIP = addr
		ports = append(ports, port)
	}
	return ports
}

// SetProxyProtocol returns the ports of a task as the labels of its service want them.
func SetProxyProtocol(ports []redirect.Port, labels map[string]string) []redirect.Port {
	ports = slices.Clone(ports)
	for i, p := range ports {
		ports[i].ProxyProtocol = p.Proto == "tcp" && labels[LabelProxyProtocol] == "v2"
	}
	return ports
}
