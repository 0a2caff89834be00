// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/go-connections/nat"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/objects"
	"satld/internal/model/portaddr"
	"satld/internal/model/portclaims"
	"satld/swarmspec"
)

// maxClaimWarnings keeps a range of ports, or many nodes, from flooding the output.
const maxClaimWarnings = 10

// wantedPort is a port with the addresses that it is published on, as portclaims.Report.Share takes them.
type wantedPort struct {
	proto string
	port  uint16
	addrs []netip.Addr
}

// claimWarnings says which addresses the ports get on the nodes where other jails or redirects have them too.
func claimWarnings(nodes []*api.Node, ports []wantedPort) (warnings []string) {
	for _, n := range nodes {
		report, err := portclaims.Decode(swarmspec.EngineLabel(n, portclaims.Label))
		if err != nil {
			warnings = append(warnings, fmt.Sprintf("cannot check the ports of node %s: %v", objects.HostName(n), err))
		}
		for _, p := range ports {
			if share := report.Share(p.proto, p.port, p.addrs...); p.port != 0 && len(share.Theirs) > 0 {
				warnings = append(warnings, share.Describe(objects.HostName(n)))
			}
		}
	}
	return warnings[:min(len(warnings), maxClaimWarnings)]
}

func (c *Change) claimWarnings() (warnings []string) {
	if c.Next.Endpoint == nil || len(c.Next.Endpoint.Ports) == 0 {
		return nil
	}
	var ports []wantedPort
	for _, p := range c.Next.Endpoint.Ports {
		ports = append(ports, wantedPort{objects.Lower(p.Protocol), uint16(p.PublishedPort), portaddr.Addrs(p.Name)}) //nolint:gosec // admitPorts has checked it
	}
	for _, w := range claimWarnings(objects.Nodes(c.k.Cluster), ports) {
		warnings = append(warnings, fmt.Sprintf("service %s: %s", c.spec.Name, w))
	}
	return warnings
}

func (k *Checker) containerClaimWarnings(host *container.HostConfig) []string {
	var ports []wantedPort
	for _, target := range slices.Sorted(maps.Keys(host.PortBindings)) {
		for _, b := range host.PortBindings[target] {
			addr, _ := netip.ParseAddr(b.HostIP)                    // without one, the port is on all addresses
			if port, err := nat.ParsePort(b.HostPort); err == nil { // else it is a range to choose from
				ports = append(ports, wantedPort{target.Proto(), uint16(port), []netip.Addr{addr}}) //nolint:gosec // it has 16 bits
			}
		}
	}
	if len(ports) == 0 {
		return nil
	}
	elsewhere := func(n *api.Node) bool { return objects.HostName(n) != k.NodeName }
	return claimWarnings(slices.DeleteFunc(slices.Clone(objects.Nodes(k.Cluster)), elsewhere), ports)
}
