// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"net/netip"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster"
	"satld/executor"
)

// vipLister is implemented by networks that have virtual IPs.
type vipLister interface {
	VIP(serviceID, networkID string) netip.Addr
}

// renderer returns a function that renders services with their virtual IPs, which it reads once.
func (h *serviceHandler) renderer() func(*api.Service) (swarm.Service, error) {
	var overlays map[string]map[string]netip.Addr
	// The allocator logs claims that cannot be read.
	h.cluster.Store().View(func(tx store.ReadTx) { overlays, _ = cluster.VirtualIPs(tx) })
	return func(svc *api.Service) (swarm.Service, error) {
		out, err := renderService(svc)
		if err == nil && (out.Spec.EndpointSpec == nil || out.Spec.EndpointSpec.Mode != swarm.ResolutionModeDNSRR) {
			h.cluster.Store().View(func(tx store.ReadTx) { out.Endpoint.VirtualIPs = h.virtualIPs(tx, svc, overlays[svc.ID]) })
		}
		return out, err
	}
}

// virtualIPs returns the virtual IP of a service in each network that it names. In a network that each
// node has for itself, it is that of this node. The ingress network has none, because its tasks must not reach
// each other: there it is this node's address, where the published ports lead to the service.
func (h *serviceHandler) virtualIPs(tx store.ReadTx, svc *api.Service, overlays map[string]netip.Addr) (out []swarm.EndpointVirtualIP) {
	if node := store.GetNode(tx, h.cluster.NodeID()); node != nil && publishesOnAllNodes(svc) {
		for _, at := range node.Attachments {
			if addr, ok := executor.AttachmentAddr(at); ok && at.Network != nil && at.Network.Spec.Ingress {
				out = append(out, swarm.EndpointVirtualIP{NetworkID: at.Network.ID, Addr: addr.String()})
			}
		}
	}
	for _, e := range executor.ServiceNames(svc, func(string) *api.Network { return nil }).Endpoints {
		n := store.GetNetwork(tx, e.NetworkID)
		if n == nil {
			continue
		}
		subnet, _, _ := executor.OverlayOf(n)
		addr := overlays[n.ID]
		if local, ok := h.networks.bridges.(vipLister); ok && !executor.IsOverlay(n) {
			bridge, _ := h.networks.bridges.Get(n.ID)
			addr, subnet = local.VIP(svc.ID, n.ID), bridge.Subnet
		}
		if addr.IsValid() {
			out = append(out, swarm.EndpointVirtualIP{NetworkID: n.ID, Addr: netip.PrefixFrom(addr, subnet.Bits()).String()})
		}
	}
	return out
}

func publishesOnAllNodes(svc *api.Service) bool {
	return svc.Endpoint != nil && slices.ContainsFunc(svc.Endpoint.Ports, func(p *api.PortConfig) bool { return p.PublishMode == api.PublishModeIngress })
}
