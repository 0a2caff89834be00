// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/nodeid"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

// unreachable names the address of a node that sends heartbeats, but does not answer there.
func unreachable(n *api.Node, _ time.Time) []satl.NodeFault {
	if n.Status.Message != nodeid.Unreachable {
		return nil
	}
	text := fmt.Sprintf("node %s is ready, but cannot be reached at %s: open that port in its firewall, or correct its --advertise-addr",
		objects.HostName(n), swarmspec.EngineLabel(n, swarmspec.AddrLabel))
	return []satl.NodeFault{{Kind: satl.FaultAddress, Text: fault.Line(text)}}
}

// cloned names the machines that run with a copy of a node's identity.
func cloned(n *api.Node, _ time.Time) []satl.NodeFault {
	hosts := swarmspec.EngineLabel(n, nodeid.ClonesLabel)
	if hosts == "" {
		return nil
	}
	text := fmt.Sprintf("a clone of node %s runs at %s, and is refused: run `satl swarm leave --force` on the clone, which can then join as a new node",
		objects.HostName(n), strings.ReplaceAll(hosts, ",", ", "))
	return []satl.NodeFault{{Kind: satl.FaultClone, Text: fault.Line(text)}}
}

// expiredCertificate says that a node that is down can no longer return by itself.
func expiredCertificate(n *api.Node, now time.Time) []satl.NodeFault {
	cert, err := nodeid.ParseCertificate(n.Certificate.Certificate)
	if err != nil {
		return nil // the store lacks the first certificate of the node that created the cluster
	}
	text := nodeid.Expired("node "+fault.Line(objects.HostName(n)), cert, now)
	if text == "" {
		return nil
	}
	return []satl.NodeFault{{Kind: satl.FaultCertificate, Text: text}}
}
