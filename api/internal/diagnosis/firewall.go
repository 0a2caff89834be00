// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"fmt"
	"iter"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/allocator"
	"satld/cluster/networkops"
	"satld/cluster/objects"
	"satld/internal/model/hostdrops"
	"satld/internal/model/portaddr"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/network"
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
func (in Input) readNeighbours(tx store.ReadTx) neighbours {
	reports := func(t *api.Task) bool { return swarmspec.EngineLabel(in.Nodes[t.NodeID], hostdrops.Label) != "" }
	if !slices.ContainsFunc(in.Tasks, reports) || !sharesNetwork(in.Service, storepeek.EachService(tx)) {
		return noNeighbours
	}
	if allocator.Claimant(in.Service, nil, storepeek.Cluster(tx)).Named {
		return byVirtualIP
	}
	return byAddress
}

// sharesNetwork reports whether another service is in one of a service's networks, apart from the predefined ones.
func sharesNetwork(s *api.Service, all iter.Seq[*api.Service]) bool {
	for other := range all {
		for _, n := range other.Spec.Task.Networks {
			predefined := n.Target == networkops.HostID || n.Target == network.DefaultID
			if other.ID != s.ID && !predefined && objects.InNetwork(s, n.Target) {
				return true
			}
		}
	}
	return false
}

// droppedTraffic returns the trouble of a service with a serving task whose clients the firewall of its node keeps away.
func (in Input) droppedTraffic() trouble {
	if traits.LifetimeOf(&in.Service.Spec).IsJob() {
		return trouble{}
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
			what := cmp.Or(in.droppedPort(drop), in.droppedNeighbours(drop))
			if what == "" {
				continue
			}
			node := in.Host(t.NodeID)
			return troubleWith(&satl.Problem{
				Kind: satl.FirewallDrops, Cause: fault.Line(fmt.Sprintf("%s on node %s drops %s", drop.Firewall, node, what)),
				Advice: fault.Line(drop.Advice(node)), Node: fault.Line(node),
				Evidence: []string{"probes pass, because the node does not have to forward them"},
				At:       loop.Earlier(loop.Later(report.Since, swarmspec.Time(in.Service.Meta.CreatedAt)), in.Now),
			})
		}
	}
	return trouble{}
}

// droppedPort names the first published port that a drop closes, or returns "".
func (in Input) droppedPort(drop hostdrops.Drop) string {
	if !drop.Published || in.Service.Endpoint == nil || objects.InNetwork(in.Service, networkops.HostID) {
		return ""
	}
	for _, p := range in.Service.Endpoint.Ports {
		// With the PROXY protocol, the host accepts the connection, and opens another one itself.
		proxied := p.Protocol == api.ProtocolTCP && in.Service.Spec.Annotations.Labels[swarmspec.LabelProxyProtocol] != ""
		public := slices.ContainsFunc(portaddr.Addrs(p.Name), func(a netip.Addr) bool { return !a.IsLoopback() && !a.Is6() })
		if public && !proxied {
			return fmt.Sprintf("the connections of other hosts to port %d/%s", p.PublishedPort, objects.Lower(p.Protocol))
		}
	}
	return ""
}

// droppedNeighbours names the connections of other services if a drop ends them, or returns "".
func (in Input) droppedNeighbours(drop hostdrops.Drop) string {
	if in.neighbours == byVirtualIP && drop.Virtual || in.neighbours == byAddress && drop.Direct {
		return "the connections of other services to it"
	}
	return ""
}
