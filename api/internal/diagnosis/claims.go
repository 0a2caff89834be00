// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/portaddr"
	"satld/internal/model/portclaims"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// maxClaimNotes keeps a range of ports, or many nodes, from flooding the status.
const maxClaimNotes = 5

const freeTheAddress = "Publish another port, or give the node another address. To take the port over, stop the jail or remove the rule."

// claimedPort is a published port that other jails or redirects of a node have too.
type claimedPort struct {
	text string
	lost bool // see portclaims.Share
}

// claimedPorts returns those of the service in a fixed order.
func (in Input) claimedPorts() (all []claimedPort) {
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
			if len(share.Theirs) > 0 && in.publishesOn(n, p) {
				all = append(all, claimedPort{fault.Line(share.Describe(objects.HostName(n))), share.Lost})
			}
		}
	}
	slices.SortFunc(all, func(a, b claimedPort) int { return strings.Compare(a.text, b.text) })
	return all
}

// publishesOn reports whether a node serves a port of the service.
func (in Input) publishesOn(n *api.Node, p *api.PortConfig) bool {
	here := func(t *api.Task) bool { return t.NodeID == n.ID && t.DesiredState <= api.TaskStateCompleted }
	return n.Status.State != api.NodeStatus_DOWN && (p.PublishMode == api.PublishModeIngress || slices.ContainsFunc(in.Tasks, here))
}

// lostPort returns the trouble of a service whose clients reach another jail.
func (in Input) lostPort() trouble {
	for _, port := range in.claimedPorts() {
		if port.lost {
			return troubleWith(&satl.Problem{Kind: satl.PortTaken, Cause: port.text, Advice: freeTheAddress, At: swarmspec.Time(in.Service.Meta.UpdatedAt)})
		}
	}
	return trouble{}
}

// claimNotes says where a port is published on only some addresses.
func (in Input) claimNotes() (notes []satl.Note) {
	for _, port := range in.claimedPorts() {
		if !port.lost && len(notes) < maxClaimNotes {
			notes = append(notes, satl.Note{Kind: satl.PortShared, Text: port.text})
		}
	}
	return notes
}
