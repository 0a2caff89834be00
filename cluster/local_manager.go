// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/connectionbroker"
	"google.golang.org/grpc"

	"satld/internal/util/loop"
)

const (
	// leaderlessLimit is how long this manager may know no leader before its node's agent
	// switches to another manager. It is longer than most elections, and short enough to keep
	// the node from being considered Down.
	leaderlessLimit = 3 * time.Second
	leaderlessPoll  = 250 * time.Millisecond
)

// localManager decides whether this node's agent uses the manager on its own node or another
// one.
type localManager struct {
	broker *connectionbroker.Broker
	conn   *grpc.ClientConn
	log    *slog.Logger

	mu       sync.Mutex
	disabled bool
}

// use switches the agent to the manager on this node, or to the other managers if local is
// false.
func (l *localManager) use(local bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if local && !l.disabled {
		l.broker.SetLocalConn(l.conn)
	} else {
		l.broker.SetLocalConn(nil)
	}
}

// disable switches the agent to the other managers permanently: use has no effect any more.
func (l *localManager) disable() {
	l.mu.Lock()
	l.disabled = true
	l.mu.Unlock()
	l.use(false)
}

// watch switches the agent to the other managers while this one is cut off from the cluster:
// its disk is full, or it does not reach the leader. Otherwise the node would be considered
// Down, and its tasks replaced while they still run.
func (l *localManager) watch(ctx context.Context, ready *readiness) error {
	lastLed, using := time.Now(), true
	for loop.Sleep(ctx, leaderlessPoll) {
		if ready.hasLeader() && ready.raft.StorageError() == nil {
			lastLed = time.Now()
		}
		if use := time.Since(lastLed) < leaderlessLimit; use != using {
			l.log.Info("agent switched managers", "local", use)
			l.use(use)
			using = use
		}
	}
	return nil
}
