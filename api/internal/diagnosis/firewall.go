// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/allocator"
	"satld/cluster/objects"
	"satld/internal/model/hostdrops"
	"satld/internal/model/portaddr"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/network"
	"satld/orchestrator/links"
	"satld/swarmspec"
)

// neighbours says how other services reach a service.
type neighbours int

const (
	noNeighbours neighbours = iota // it is alone in its networks
	byAddress
	byVirtualIP
)

// readNeighbours returns how other services reach this one. Only a firewall makes that matter, so it usually reads nothing.
func readNeighbours(in *Input, tx store.ReadTx) neighbours {
	reports := func(t *api.Task) bool { return swarmspec.EngineLabel(in.Nodes[t.NodeID], hostdrops.Label) != "" }
	if !slices.ContainsFunc(in.Tasks, reports) || len(links.Neighbours(tx, in.Service)) == 0 {
		return noNeighbours
	}
	if allocator.Claimant(in.Service, nil, storepeek.Cluster(tx)).Named {
		return byVirtualIP
	}
	return byAddress
}

// droppedTraffic applies to a service with a serving task whose clients the firewall of its node keeps away.
func droppedTraffic(in *Input) *trouble {
	if traits.LifetimeOf(&in.Service.Spec).IsJob() {
		return nil
	}
	for _, t := range in.Tasks {
		// An unreadable report is that of a later release. `satl info` on the node still has the warning.
		report, err := hostdrops.Decode(swarmspec.EngineLabel(in.Nodes[t.NodeID], hostdrops.Label))
		if err != nil || len(report.Drops) == 0 {
			continue
		}
		if t.DesiredState != api.TaskStateRunning || !in.serves(t) {
			continue
		}
		for _, drop := range report.Drops {
			if p := dropped(in, drop, in.Host(t.NodeID)); p != nil {
				p.Node = fault.Line(in.Host(t.NodeID))
				return troubleWith(p.Since(loop.Earlier(loop.Later(report.Since, swarmspec.Time(in.Service.Meta.CreatedAt)), in.Now)))
			}
		}
	}
	return nil
}

// dropped returns the problem that a drop on a node causes, or nil.
func dropped(in *Input, drop hostdrops.Drop, node string) *problem.Problem {
	if port := forwardedPort(in); drop.Published && port != nil {
		return in.has(problem.DropsPort.With(given{Drop: drop, Node: node, Port: uint16(port.PublishedPort), Protocol: objects.Lower(port.Protocol)}))
	}
	if in.neighbours == byVirtualIP && drop.Virtual || in.neighbours == byAddress && drop.Direct {
		return in.has(problem.DropsNeighbours.With(given{Drop: drop, Node: node}))
	}
	return nil
}

// forwardedPort returns the first published port whose connections of other hosts a node forwards, or nil.
func forwardedPort(in *Input) *api.PortConfig {
	if in.Service.Endpoint == nil || objects.InNetwork(in.Service, network.HostID) {
		return nil
	}
	for _, p := range in.Service.Endpoint.Ports {
		public := slices.ContainsFunc(portaddr.Addrs(p.Name), func(a netip.Addr) bool { return !a.IsLoopback() && !a.Is6() })
		if public && !proxied(in, p) {
			return p
		}
	}
	return nil
}

// proxied reports whether a port has the PROXY protocol. The host then accepts the connection, and opens another one itself.
func proxied(in *Input, p *api.PortConfig) bool {
	return p.Protocol == api.ProtocolTCP && in.labels()[swarmspec.LabelProxyProtocol] != ""
}
