// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/datapath"
	"satld/internal/util/nested"
	"satld/swarmspec"
)

// Cuts has the broken data paths between nodes, by the IDs of both ends, in either order.
type Cuts map[string]map[string]bool

// CutsOf returns the broken paths that nodes have reported. A node that is down cannot take its report back.
func CutsOf(nodes []*api.Node) Cuts {
	cuts, down := Cuts{}, map[string]bool{}
	for _, n := range nodes {
		if n != nil && n.Status.State == api.NodeStatus_DOWN {
			down[n.ID] = true
		}
	}
	for _, n := range nodes {
		if n == nil || down[n.ID] || swarmspec.EngineLabel(n, datapath.Label) == "" {
			continue
		}
		problems, _ := datapath.Decode(swarmspec.EngineLabel(n, datapath.Label)) // the status names a report that is unreadable
		for _, p := range problems {
			for _, other := range p.Nodes {
				if !down[other] {
					nested.Put(cuts, n.ID, other, true)
					nested.Put(cuts, other, n.ID, true)
				}
			}
		}
	}
	return cuts
}

// Stranded returns how many nodes reach no task of a service that runs on hosts and on one more node.
func (c Cuts) Stranded(hosts []string, more string) (n int) {
	for client := range c[more] {
		if !slices.ContainsFunc(hosts, func(host string) bool { return !c[client][host] }) {
			n++
		}
	}
	return n
}

// Needed reports whether some node reaches none of hosts, which must not be empty, but reaches one more.
func (c Cuts) Needed(hosts []string, more string) bool {
	return c.Stranded(hosts, more) < c.Stranded(hosts[1:], hosts[0])
}
