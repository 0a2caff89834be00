// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"satld/cluster/peers"
	"satld/internal/host/atomicfile"
)

// admissionWait is how long a worker at a new address waits for the leader before it calls other nodes.
const admissionWait = 10 * time.Second

// findOriginal returns the address of the node that this machine is a clone of, or "". A copy of a cluster
// of one node is no clone, because it meets no node that knows the original.
func (m *membership) findOriginal(ctx context.Context) (string, error) {
	marked, err := os.ReadFile(dirsOf(m.cfg.StateDir).cloneOf)
	if !errors.Is(err, os.ErrNotExist) {
		return strings.TrimSpace(string(marked)), err
	}
	record := m.record.get()
	if len(record.peerHosts()) == 0 {
		return "", nil
	}
	elsewhere, err := m.lacks(ctx, record.Address)
	if err != nil || !elsewhere {
		return "", err
	}
	if record.Address != m.cfg.vacated && m.clones.IsCloneOf(ctx, record.Address) {
		return record.Address, nil
	}
	if record.Address != m.advertise {
		m.moved = time.Now()
	}
	return "", nil
}

// mayBeClone reports whether this node should not call others yet, because the reports of a clone would take
// its original's tasks out of traffic. A manager needs its calls to be admitted.
func (m *membership) mayBeClone() bool {
	if m.addressGone.Load() {
		return true // its next address will tell
	}
	return time.Since(m.moved) < admissionWait && !m.id.Manager() && !m.agent.registered.Load()
}

// runClone removes the original's tasks and routes from this machine, and waits until ctx is done.
func (m *membership) runClone(ctx context.Context) {
	m.log.Error("this machine is a clone, and takes no part in the cluster", "original", m.cloneOf, "remedy", m.cloneAdvice())
	// Without the file, a clone would take over if it boots before its original.
	if err := atomicfile.WriteDurably(dirsOf(m.cfg.StateDir).cloneOf, []byte(m.cloneOf+"\n"), 0o600); err != nil {
		m.log.Error("cannot record that this machine is a clone", "err", err)
	}
	m.cfg.Executor.Sweep(func(string) bool { return false })
	m.cfg.Traffic.SetRemote(nil)
	if m.cfg.Reach != nil {
		m.cfg.Reach(peers.Reach{Self: m.id.NodeID(), Host: hostOf(m.advertise)})
	}
	close(m.ready.loaded) // its store is empty, like a worker's
	m.clones.ReportTo(ctx, m.cloneOf)
}

func (m *membership) cloneAdvice() string {
	return fmt.Sprintf("To make it a node of its own, run `satl swarm leave --force` here, and join again. "+
		"To let it replace the other machine, turn that off, remove %s, and restart satld", dirsOf(m.cfg.StateDir).cloneOf)
}
