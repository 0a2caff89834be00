// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"maps"

	"satld/internal/datapath"
)

// NoPath is the verdict on a task that serves, but whose traffic goes to others because the data path to it is broken.
const NoPath Verdict = "no data path to its node"

// Losses says which packets do not reach other nodes, by the IDs of the node and the network. It is never modified.
type Losses map[string]map[string]datapath.Loss

// of returns the worst loss in a task's networks.
func (l Losses) of(t Task) (worst datapath.Loss) {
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

// reason returns the verdict on a task after divert, which calls each task Silent whose traffic it moves.
func (v *verdicts) reason(t *observedTask, diverted Verdict) Verdict {
	switch {
	case diverted != Silent || v.avoided(v.nodes[t.NodeID]):
		return diverted
	case t.verdict == Passes || t.verdict == Unknown:
		return NoPath
	}
	return t.verdict
}
