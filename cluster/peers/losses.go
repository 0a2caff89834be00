// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"

	"satld/internal/model/datapath"
)

// Losses says which packets do not reach other nodes, by the IDs of the node and the network. It is never modified.
type Losses map[string]map[string]datapath.Loss

// of returns the worst loss in a task's networks.
func (l Losses) of(t Entry) (worst datapath.Loss) {
	if networks := l[t.NodeID]; networks != nil {
		for _, e := range t.Backend.Endpoints {
			worst = max(worst, networks[e.NetworkID])
		}
	}
	return worst
}

// setLosses replaces the losses.
func (v *verdicts) setLosses(losses Losses) {
	for _, nodes := range []Losses{v.losses, losses} {
		for id := range nodes {
			if !maps.Equal(v.losses[id], losses[id]) {
				v.touch(id)
			}
		}
	}
	v.losses = losses
}
