// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/objects"
	"satld/internal/host/platform"
	"satld/internal/model/portaddr"
	"satld/internal/model/portclaims"
	"satld/internal/util/fault"
	"satld/swarmspec"
	"satld/traffic/redirect"
)

// This file is about published ports that something else on a node has too.

// claimedPort is a published port that other jails or redirects of a node have too.
type claimedPort struct {
	text string
	lost bool // see portclaims.Share
}

// claimedPorts returns those of the service in a fixed order.
func claimedPorts(in *Input) (all []claimedPort) {
	if in.Service.Endpoint == nil || len(in.Service.Endpoint.Ports) == 0 {
		return nil
	}
	for _, n := range in.Nodes {
		report, err := portclaims.Decode(swarmspec.EngineLabel(n, portclaims.Label))
		if err != nil {
			all = append(all, claimedPort{text: fault.Line("cannot check the ports of node " + objects.HostName(n) + ": " + err.Error())})
		}
		if len(report.Claims) == 0 {
			continue
		}
		for _, p := range in.Service.Endpoint.Ports {
			share := report.Share(objects.Lower(p.Protocol), uint16(p.PublishedPort), portaddr.Addrs(p.Name)...) //nolint:gosec // it is a port
			if len(share.Theirs) > 0 && publishesOn(in, n, p) {
				all = append(all, claimedPort{fault.Line(share.Describe(objects.HostName(n))), share.Lost})
			}
		}
	}
	slices.SortFunc(all, func(a, b claimedPort) int { return strings.Compare(a.text, b.text) })
	return all
}

// publishesOn reports whether a node serves a port of the service.
func publishesOn(in *Input, n *api.Node, p *api.PortConfig) bool {
	here := func(t *api.Task) bool { return t.NodeID == n.ID && t.DesiredState <= api.TaskStateCompleted }
	return n.Status.State != api.NodeStatus_DOWN && (p.PublishMode == api.PublishModeIngress || slices.ContainsFunc(in.Tasks, here))
}

// lostPort applies to a service whose clients reach another jail.
func lostPort(in *Input) *trouble {
	for _, port := range claimedPorts(in) {
		if port.lost {
			return troubleWith(in.has(problem.PortClaimed.With(given{Text: port.text})).Since(in.updatedAt()))
		}
	}
	return nil
}

// takenPort is a published port that processes of hosts have too.
type takenPort struct {
	at     given // the port and the nodes
	blocks bool  // satld itself must listen on it
}

// takenPorts returns the ports of the service that nodes report as taken.
func takenPorts(in *Input) (all []takenPort) {
	if in.Service.Endpoint == nil {
		return nil
	}
	for _, p := range in.Service.Endpoint.Ports {
		for _, port := range swarmspec.Ports(p) {
			if hosts := hostsWithProcessOn(in, p, port.Key()); hosts != nil {
				all = append(all, takenPort{given{Text: port.Key().String(), Names: hosts}, proxied(in, p)})
			}
		}
	}
	return all
}

// hostsWithProcessOn returns the sorted names of the nodes that publish a port, and report it as taken at one of its addresses.
func hostsWithProcessOn(in *Input, p *api.PortConfig, at redirect.Key) (hosts []string) {
	for _, n := range in.Nodes {
		taken := swarmspec.EngineLabel(n, platform.TakenPortsLabel)
		if taken == "" {
			continue
		}
		if slices.Contains(strings.Fields(taken), at.String()) && publishesOn(in, n, p) {
			hosts = append(hosts, objects.HostName(n))
		}
	}
	slices.Sort(hosts)
	return hosts
}

// blockedPort applies to a service whose clients reach a process of a host.
func blockedPort(in *Input) *trouble {
	for _, port := range takenPorts(in) {
		if port.blocks {
			return troubleWith(in.has(problem.PortBlocked.With(port.at)).Since(in.updatedAt()))
		}
	}
	return nil
}
