// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"

	"satld/network"
	"satld/traffic"
)

const (
	overlayDriver = "overlay"
	// plainVNIOption is Docker's option for the VXLAN number of an overlay network.
	plainVNIOption = "com.docker.network.driver.overlay.vxlanid_list"
	// encryptedVNIOption has the VXLAN number of an encrypted network. Versions of satld that do not
	// encrypt do not find it, so they do not join the network.
	encryptedVNIOption = "satl.encrypted.vxlanid"
	// EncryptedOption is Docker's option to encrypt an overlay network, whatever its value is.
	EncryptedOption = "encrypted"
	// overlayTimeout is how long a task waits until this node has an address in its network.
	// The cluster allocates the network and the address at once, but sends them separately.
	overlayTimeout = 10 * time.Second
	overlayPoll    = 20 * time.Millisecond
)

// IsOverlay reports whether a network spans all nodes.
func IsOverlay(n *api.Network) bool {
	return n.Spec.Ingress || n.Spec.DriverConfig != nil && n.Spec.DriverConfig.Name == overlayDriver
}

// IsEncrypted reports whether the traffic of a network between nodes is encrypted.
func IsEncrypted(n *api.Network) bool {
	if n.Spec.DriverConfig == nil || !IsOverlay(n) {
		return false
	}
	_, ok := n.Spec.DriverConfig.Options[EncryptedOption]
	return ok
}

// vniOption returns the option with the VXLAN number of an overlay network.
func vniOption(n *api.Network) string {
	if IsEncrypted(n) {
		return encryptedVNIOption
	}
	return plainVNIOption
}

// SetVNI sets the VXLAN number of an overlay network.
func SetVNI(n *api.Network, vni uint32) {
	n.DriverState = &api.Driver{Name: overlayDriver, Options: map[string]string{vniOption(n): strconv.FormatUint(uint64(vni), 10)}}
}

// OverlayOf returns a network's subnet and VXLAN number. ok is false if it is not an overlay,
// or not allocated yet.
func OverlayOf(n *api.Network) (subnet netip.Prefix, vni uint32, ok bool) {
	if !IsOverlay(n) || n.DriverState == nil || n.IPAM == nil || len(n.IPAM.Configs) == 0 {
		return netip.Prefix{}, 0, false
	}
	id, err := strconv.ParseUint(n.DriverState.Options[vniOption(n)], 10, 24)
	if err != nil {
		return netip.Prefix{}, 0, false
	}
	subnet, err = netip.ParsePrefix(n.IPAM.Configs[0].Subnet)
	return subnet.Masked(), uint32(id), err == nil
}

// SubnetsOf returns the IPv4 and the IPv6 subnet in a network's settings, which may be nil.
// A missing one is invalid.
func SubnetsOf(ipam *api.IPAMOptions) (v4, v6 netip.Prefix) {
	if ipam == nil {
		return v4, v6
	}
	for _, c := range ipam.Configs {
		if p, err := netip.ParsePrefix(c.Subnet); err == nil && p.Addr().Is4() {
			v4 = p.Masked()
		} else if err == nil {
			v6 = p.Masked()
		}
	}
	return v4, v6
}

// AttachmentAddr returns the address of an attachment, and whether it has one yet.
func AttachmentAddr(at *api.NetworkAttachment) (netip.Prefix, bool) {
	if len(at.Addresses) == 0 {
		return netip.Prefix{}, false
	}
	p, err := netip.ParsePrefix(at.Addresses[0])
	return p, err == nil
}

// setNetworks applies the networks of a task. A task that publishes ports is also in the
// ingress network. A task without networks of its own is in the default network.
func (r *Record) setNetworks(t *api.Task) {
	own := false
	for _, a := range t.Networks {
		if a.Network == nil {
			continue
		}
		if isHostNetwork(a.Network) {
			r.Host = true
			continue
		}
		own = own || !a.Network.Spec.Ingress
		e := Endpoint{NetworkID: a.Network.ID, Aliases: a.Aliases, Ingress: a.Network.Spec.Ingress}
		if p, ok := AttachmentAddr(a); ok && IsOverlay(a.Network) {
			e.Addr = p.Addr()
		}
		r.Endpoints = append(r.Endpoints, e)
	}
	if r.Host {
		r.Endpoints = nil
	} else if !own {
		r.Endpoints = append([]Endpoint{{NetworkID: network.DefaultID}}, r.Endpoints...)
	}
}

// ServiceNames returns a service as a backend that has only names, in the networks that
// setNetworks gives its tasks, except the ingress network. get finds a network by its ID.
func ServiceNames(s *api.Service, get func(id string) *api.Network) traffic.Backend {
	b := traffic.Backend{ServiceID: s.ID, ServiceName: s.Spec.Annotations.Name}
	if c := s.Spec.Task.GetContainer(); c != nil {
		b.App = traffic.AppOf(c.Labels)
	}
	for _, a := range attachmentsOf(&s.Spec) {
		if n := get(a.Target); n != nil && isHostNetwork(n) {
			b.Endpoints = nil
			return b
		}
		b.Endpoints = append(b.Endpoints, traffic.Endpoint{NetworkID: a.Target, Aliases: a.Aliases})
	}
	if len(b.Endpoints) == 0 {
		b.Endpoints = []traffic.Endpoint{{NetworkID: network.DefaultID}}
	}
	return b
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

// RemoteBackend returns a task of another node as the traffic system sees it. Serving means
// that the task is RUNNING and should stay so. ok is false if nothing can be sent to the task.
func RemoteBackend(t *api.Task) (b traffic.Backend, ok bool) {
	r := Record{}
	if err := r.setServiceLabels(t.ServiceAnnotations.Labels); err != nil {
		return b, false // it cannot be running
	}
	live := t.Status.State >= api.TaskStateStarting && t.Status.State <= api.TaskStateRunning
	b = traffic.Backend{
		ContainerID: taskContainerID(t.ID), Name: naming.Task(t), TaskID: t.ID,
		ServiceID: t.ServiceID, ServiceName: t.ServiceAnnotations.Name, Slot: t.Slot,
		NotReadyNames: r.NotReadyNames, FailOpen: r.FailOpen,
		Serving: t.Status.State == api.TaskStateRunning && t.DesiredState <= api.TaskStateRunning, Process: live,
	}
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
				b.Ports = append(b.Ports, portBinding(p))
			}
		}
	}
	b.Ports = setProxyProtocol(b.Ports, t.ServiceAnnotations.Labels)
	return b, len(b.Endpoints) > 0
}
