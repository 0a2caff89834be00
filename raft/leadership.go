// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"context"
	"errors"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"satld/internal/util/loop"
)

// Run observes this node's leadership until ctx is done. It runs lead while this node leads
// and has applied everything that earlier leaders wrote. When the leadership ends, it cancels
// lead's context and waits until lead returns. If lead fails, Run returns the error.
//
// If a write times out because the disk hangs, Run restarts lead as soon as all pending writes
// are decided. SwarmKit's components expect writes to fail only when the leadership ends: its
// dispatcher would never repeat a status that it could not write.
func (n *Proposer) Run(ctx context.Context, lead func(context.Context) error) error {
	stop := func() error { return nil }
	defer func() { _ = stop() }()
	failed := make(chan error, 1)
	// begin ends lead if it is running, and starts it if this node leads.
	begin := func(leads bool) error {
		err := stop()
		stop = func() error { return nil }
		if err == nil && leads && n.takeOver(ctx) == nil {
			stop = n.startLeading(ctx, lead, failed)
		}
		loop.Nudge(n.changed)
		return err
	}
	snapshot := time.NewTimer(firstSnapshot)
	defer snapshot.Stop()
	var saved uint64
	for {
		select {
		case <-ctx.Done():
			return stop()
		case err := <-failed:
			return err
		case <-snapshot.C:
			snapshot.Reset(maxSnapshotAge)
			if v := n.fsm.version(); v != saved {
				saved = v
				go n.snapshot()
			}
		case leads := <-n.leader:
			if !leads {
				n.fsm.accept(false)
			}
			if err := begin(leads); err != nil {
				return err
			}
		case <-n.timedOut:
			if !n.Leads() {
				continue // leadership was lost, which n.leader reports
			}
			n.log.Warn("write to cluster store timed out; restarting leader components", "timeout", n.cfg.ProposeTimeout.String())
			if err := begin(true); err != nil {
				return err
			}
		}
	}
}

// takeOver waits until everything written so far is applied, and then starts accepting
// proposals.
func (n *Proposer) takeOver(ctx context.Context) error {
	select {
	case err := <-outcome(n.raft.Barrier(0)):
		if err != nil {
			return err // leadership was lost again, which n.leader reports
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-n.timedOut: // an old signal: those writes are decided now
	default:
	}
	n.fsm.accept(true)
	if err := n.fixAddress(); err != nil {
		n.log.Warn("cannot update own address in the raft configuration", "address", n.cfg.Addr, "err", err)
	}
	n.log.Info("leading the cluster", "node_id", n.cfg.ID)
	return nil
}

// startLeading runs lead and returns a function that ends it and waits for it.
func (n *Proposer) startLeading(ctx context.Context, lead func(context.Context) error, failed chan<- error) (stop func() error) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan error, 1)
	go func() {
		err := lead(ctx)
		if err != nil && ctx.Err() == nil {
			failed <- err
		}
		done <- err
	}()
	return sync.OnceValue(func() error {
		cancel()
		err := <-done
		// Proposals are accepted until the leader's components have ended,
		// so that they can write what is left to write on a normal stop.
		n.fsm.accept(false)
		if errors.Is(err, context.Canceled) {
			return nil
		}
		return err
	})
}

// fixAddress updates this node's address in the cluster's configuration.
func (n *Proposer) fixAddress() error {
	for _, s := range n.Members() {
		if s.ID == n.cfg.ID && s.Addr != n.cfg.Addr {
			n.log.Info("own address changed", "from", s.Addr, "to", n.cfg.Addr)
			return n.raft.AddVoter(hraft.ServerID(s.ID), hraft.ServerAddress(n.cfg.Addr), 0, addressTimeout).Error()
		}
	}
	return nil
}

func (n *Proposer) snapshot() {
	err := n.raft.Snapshot().Error()
	if err != nil && !errors.Is(err, hraft.ErrNothingNewToSnapshot) && !errors.Is(err, hraft.ErrRaftShutdown) {
		n.log.Warn("cannot snapshot cluster store", "err", err)
	}
}
