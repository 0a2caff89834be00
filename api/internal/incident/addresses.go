// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"log/slog"
	"maps"
	"net"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/store/records"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// addressesID is the resource with the last address of each node. A leader that moves restarts, and would forget them.
const addressesID = "incident-addresses"

// recordMoves adds an incident for each node that has a new address. That of a cluster's only node does not matter.
func (j *journal) recordMoves(tx store.ReadTx, log *slog.Logger) {
	nodes := storepeek.Nodes(tx)
	if len(nodes) < 2 {
		return
	}
	known, err := records.Get[map[string]string](tx, addressesID)
	if err != nil {
		log.Warn("cannot read the last addresses of the nodes; replacing them", "err", err)
		known = nil
	}
	current := make(map[string]string, len(nodes))
	for _, n := range nodes {
		host, _, err := net.SplitHostPort(swarmspec.EngineLabel(n, swarmspec.AddrLabel))
		if err != nil {
			continue // it has yet to describe itself
		}
		current[n.ID] = host
		if before := known[n.ID]; before != "" && before != host {
			f := satl.Finding{Kind: satl.FindingAddress, Since: j.now, Cause: "from " + before + " to " + host}
			e := j.ongoing(key{Node(objects.HostName(n)), topicMove}, f)
			e.note(f)
			e.end(j.now)
		}
	}
	if !maps.Equal(known, current) {
		j.addresses = current
	}
}
