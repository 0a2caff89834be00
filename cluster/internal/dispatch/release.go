// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/storepeek"
	"satld/internal/util/release"
)

// refusedSilence is how long a refused node may be silent before it is down. Its agent retries at least every 8 s.
const refusedSilence = 30 * time.Second

var errTooOld = status.Error(codes.FailedPrecondition, "this node "+release.TooOld)

// refuse records that a node is too old for a session. The caller holds the lock.
//
// Without a session the node keeps its tasks, and would not hear an order to stop them. So it must not go down for as long as
// it calls, or they would be replaced while they run. Its state is unknown, which also keeps new tasks away from it.
func (t *term) refuse(n *node, description *api.NodeDescription) {
	var stored api.NodeStatus
	t.Store.View(func(tx store.ReadTx) {
		if s := storepeek.Node(tx, n.id); s != nil {
			stored = s.Status
		}
	})
	if stored.Message != release.TooOld {
		t.Log.Warn("node refused", "node_id", n.id, "hostname", description.Hostname, "err", errTooOld)
	}
	n.setSession(nil)
	refused := api.NodeStatus{State: api.NodeStatus_UNKNOWN, Message: release.TooOld}
	if stored.State == api.NodeStatus_DOWN {
		// Its tasks have successors already.
		refused.State = api.NodeStatus_DOWN
		t.awaitReturn(n)
	} else {
		t.expire(n, max(refusedSilence, reconnectBeats*t.heartbeatPeriod()), "heartbeat failure", func() bool { return false })
	}
	t.writer.setNode(n.id, refused, description)
}
