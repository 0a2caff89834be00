// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"slices"

	"satld/internal/util/loop"
	"satld/raft"
)

// AnnounceShutdown tells the leader, now or when there is one, that this node's machine is being shut down. It lasts
// as long as this daemon.
func (n *Node) AnnounceShutdown() {
	n.announced.Do(func() { close(n.cfg.shutdown) })
}

// HandOver makes another manager the leader, if this one leads and reaches one.
func (n *Node) HandOver(ctx context.Context) error {
	m := n.current.Load()
	if !n.Leader() || !slices.ContainsFunc(m.raft.Members(), func(s raft.Server) bool { return s.Voter && !s.Leader && !s.Unreachable }) {
		return nil
	}
	var err error
	if !loop.Wait(ctx, loop.Go(func() { err = m.raft.StepDown() }), -1) {
		return fmt.Errorf("transfer leadership: %w", ctx.Err())
	}
	return err
}
