// SPDX-License-Identifier: BSD-2-Clause

package networkops

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	dockernet "github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/naming"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/allocator"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/model/stacks"
	"satld/network"
	"satld/orchestrator"
	"satld/swarmspec"
)

// Use holds the services and containers that use networks, by network ID.
type Use struct {
	services   map[string][]*api.Service
	containers map[string][]executor.Snapshot // not of tasks, on this node
	tasks      map[string][]executor.Snapshot // of tasks, on this node
}

// Dangling reports whether a network is a user's own, and nothing uses it.
func (u Use) Dangling(n *Network) bool {
	return !n.Predefined && !n.Ingress && len(u.services[n.ID])+len(u.containers[n.ID])+len(u.tasks[n.ID]) == 0
}

// Usage returns what uses the networks at this moment.
func (c *Catalog) Usage() Use {
	use := Use{services: map[string][]*api.Service{}, containers: map[string][]executor.Snapshot{}, tasks: map[string][]executor.Snapshot{}}
	for _, svc := range objects.Services(c.cluster) {
		ids := attachedNetworks(&svc.Spec)
		if fallback := objects.Fallback(c.cluster, svc); fallback != nil {
			ids = append(ids, attachedNetworks(fallback)...)
		}
		for _, id := range ids {
			use.services[id] = append(use.services[id], svc)
		}
	}
	var fallbacks []stacks.Fallback
	c.cluster.Store().View(func(tx store.ReadTx) { fallbacks = stacks.Fallbacks(tx, orchestrator.Revisions) })
	for _, f := range fallbacks {
		for _, id := range attachedNetworks(&f.Spec) {
			if f.Needed {
				use.services[id] = append(use.services[id], f.Service)
			}
		}
	}
	for _, ct := range c.containers.List() {
		to := use.containers
		if ct.TaskID != "" {
			to = use.tasks
		}
		for _, a := range ct.Networks {
			to[a.NetworkID] = append(to[a.NetworkID], ct)
		}
	}
	return use
}

// attachedNetworks returns the IDs of a service's networks.
func attachedNetworks(spec *api.ServiceSpec) []string {
	configs := spec.Task.Networks
	if len(configs) == 0 {
		configs = spec.Networks
	}
	ids := make([]string, 0, len(configs))
	for _, c := range configs {
		ids = append(ids, c.Target)
	}
	return ids
}

// FillEndpoints adds this node's running containers to a network.
func (c *Catalog) FillEndpoints(n *Network) {
	for _, ct := range c.containers.List() {
		if ct.State != executor.Running && ct.State != executor.Paused {
			continue
		}
		for _, e := range ct.Endpoints {
			if e.NetworkID == n.ID {
				r := dockernet.EndpointResource{Name: ct.Name, EndpointID: EndpointID(ct.ID, n.ID)}
				if a := AttachmentIn(ct, n.ID); a.Addr.IsValid() {
					r.MacAddress, r.IPv4Address = a.MAC, a.Addr.String()
					if a.Addr6.IsValid() {
						r.IPv6Address = a.Addr6.String()
					}
				}
				n.Containers[ct.ID] = r
			}
		}
	}
}

// FillServices adds services and the addresses of their tasks to a network, for a
// verbose inspect. Addresses have no mask, and a missing one is "": clients parse them.
func (c *Catalog) FillServices(n *Network) {
	n.Services = map[string]dockernet.ServiceInfo{}
	virtualIPs := c.VirtualIPs()
	for _, svc := range objects.Services(c.cluster) {
		if !slices.Contains(attachedNetworks(&svc.Spec), n.ID) {
			continue
		}
		info := dockernet.ServiceInfo{Ports: []string{}, Tasks: []dockernet.Task{}}
		for _, vip := range virtualIPs(svc) {
			if vip.NetworkID == n.ID && (svc.Spec.Endpoint == nil || svc.Spec.Endpoint.Mode != api.ResolutionModeDNSRoundRobin) {
				info.VIP = withoutMask(vip.Addr)
			}
		}
		if svc.Spec.Endpoint != nil {
			for _, p := range svc.Spec.Endpoint.Ports {
				info.Ports = append(info.Ports, fmt.Sprintf("Target: %d, Publish: %d", p.TargetPort, p.PublishedPort))
			}
		}
		for _, t := range objects.TasksOf(c.cluster, svc.ID) {
			if t.Status.State != api.TaskStateRunning {
				continue
			}
			info.Tasks = append(info.Tasks, dockernet.Task{
				Name: naming.Task(t), EndpointID: EndpointID(t.ID, n.ID), EndpointIP: taskAddress(t, n.ID),
				Info: map[string]string{"Node": t.NodeID},
			})
		}
		n.Services[svc.Spec.Annotations.Name] = info
	}
}

func taskAddress(t *api.Task, networkID string) string {
	for _, a := range t.Networks {
		if a.Network != nil && a.Network.ID == networkID && len(a.Addresses) > 0 {
			return withoutMask(a.Addresses[0])
		}
	}
	return ""
}

func withoutMask(cidr string) string {
	addr, _, _ := strings.Cut(cidr, "/")
	return addr
}

// EndpointID derives the ID of a container's endpoint in a network.
func EndpointID(containerID, networkID string) string {
	sum := sha256.Sum256([]byte(containerID + " " + networkID))
	return hex.EncodeToString(sum[:])
}

// AttachmentIn returns the container's interface in a network, or a zero one.
func AttachmentIn(c executor.Snapshot, networkID string) network.Attachment {
	for _, at := range c.Networks {
		if at.NetworkID == networkID {
			return at
		}
	}
	return network.Attachment{}
}

// VirtualIPs returns a function that returns the virtual IPs of a service. It reads those in overlay networks once.
func (c *Catalog) VirtualIPs() func(*api.Service) []swarm.EndpointVirtualIP {
	var overlays map[string]map[string]netip.Addr
	// The allocator logs claims that cannot be read.
	c.cluster.Store().View(func(tx store.ReadTx) { overlays, _ = allocator.VirtualIPs(tx) })
	return func(svc *api.Service) []swarm.EndpointVirtualIP { return c.virtualIPs(svc, overlays[svc.ID]) }
}

// virtualIPs returns the virtual IP of a service in each network that it names. In a network that each
// node has for itself, it is that of this node. The ingress network has none, because its tasks must not reach
// each other: there it is this node's address, where the published ports lead to the service.
func (c *Catalog) virtualIPs(svc *api.Service, overlays map[string]netip.Addr) (out []swarm.EndpointVirtualIP) {
	if node := objects.Node(c.cluster, c.cluster.NodeID()); node != nil && swarmspec.Publishes(svc.Endpoint, api.PublishModeIngress) {
		for _, at := range node.Attachments {
			if addr, ok := swarmspec.AttachmentAddr(at); ok && at.Network != nil && at.Network.Spec.Ingress {
				out = append(out, swarm.EndpointVirtualIP{NetworkID: at.Network.ID, Addr: addr.String()})
			}
		}
	}
	for _, e := range swarmspec.ServiceNames(svc, func(string) *api.Network { return nil }).Endpoints {
		n := objects.Network(c.cluster, e.NetworkID)
		if n == nil {
			continue
		}
		subnet, _, _ := swarmspec.OverlayOf(n)
		addr := overlays[n.ID]
		if !swarmspec.IsOverlay(n) {
			bridge, _ := c.bridges.Get(n.ID)
			addr, subnet = c.bridges.VIP(svc.ID, n.ID), bridge.Subnet
		}
		if addr.IsValid() {
			out = append(out, swarm.EndpointVirtualIP{NetworkID: n.ID, Addr: netip.PrefixFrom(addr, subnet.Bits()).String()})
		}
	}
	return out
}
