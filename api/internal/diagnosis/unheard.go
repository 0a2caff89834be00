// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/nodeapi"
	"satld/cluster/peers"
	"satld/swarmspec"
)

// freshReport is how long the status of a task shows that its node is there. A task that has just started is
// unknown to this node for a moment, which must not cost a request.
const freshReport = 3 * time.Second

// checkUnheard asks the nodes of which only the store says that their tasks run, and marks these tasks as silent if
// there is no answer. A daemon that has just started has no reports, and a node may have been lost meanwhile.
func (x Examiner) checkUnheard(ctx context.Context, inputs []Input) {
	byNode := make(map[string][]string)
	for _, in := range inputs {
		for _, t := range in.Tasks {
			if x.isUnheard(in, t) {
				byNode[t.NodeID] = append(byNode[t.NodeID], t.ID)
			}
		}
	}
	if len(byNode) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answered, errs := nodeapi.AskEach(x.Cluster, slices.Collect(maps.Keys(byNode)), func(n nodeapi.Node) (string, error) {
		return n.ID, n.Ask(ctx, http.MethodPost, EvidencePath, nil, []string{}, nil)
	})
	for _, err := range errs {
		x.Log.Debug("node has not answered since the start", "err", err)
	}
	for _, id := range answered {
		delete(byNode, id)
	}
	for _, taskIDs := range byNode {
		for _, id := range taskIDs {
			inputs[0].Silent[id] = true // all inputs share the map
		}
	}
}

// isUnheard reports whether a task runs on another node according to the store, and nothing recent confirms that.
func (x Examiner) isUnheard(in Input, t *api.Task) bool {
	n := in.Nodes[t.NodeID]
	if n == nil || n.ID == x.Cluster.NodeID() || t.Status.State != api.TaskStateRunning || in.Silent[t.ID] {
		return false
	}
	if in.Now.Sub(swarmspec.Time(t.Status.AppliedAt)) < freshReport {
		return false
	}
	verdict := x.Observed(t.ID)
	// There is no verdict at all until this node has read its first directory.
	return verdict == peers.Unknown || verdict == "" && n.Status.State == api.NodeStatus_UNKNOWN
}
