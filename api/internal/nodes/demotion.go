// SPDX-License-Identifier: BSD-2-Clause

package nodes

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/util/loop"
)

const (
	demotionLimit = 30 * time.Second // a demoted leader causes an election
	demotionPoll  = 100 * time.Millisecond
)

func isManager(n *api.Node) bool { return n.ManagerStatus != nil || n.Role == api.NodeRoleManager }

// afterDemotion reads a node until it is not being demoted, or demotionLimit has passed. `node demote`
// returns before the node has left raft, and scripts remove the node next.
func afterDemotion(ctx context.Context, read func() (*api.Node, error)) (*api.Node, error) {
	deadline := time.Now().Add(demotionLimit)
	for {
		n, err := read()
		if err != nil {
			return nil, err
		}
		beingDemoted := isManager(n) && n.Spec.DesiredRole == api.NodeRoleWorker
		if !beingDemoted || !time.Now().Before(deadline) {
			return n, nil
		}
		if !loop.Sleep(ctx, demotionPoll) {
			return nil, ctx.Err()
		}
	}
}
