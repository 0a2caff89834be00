// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// Stage says what becomes of connections to a task's own addresses once it no longer serves.
// The zero value leaves them alone. Its values are part of the protocol between nodes.
type Stage string

// The stages, in their order.
const (
	// Draining is the stage of a task that is about to be stopped. It still gets all connections.
	Draining Stage = "draining"
	// HandedOver sends new connections to the serving tasks of its service. Open ones continue.
	HandedOver Stage = "handed-over"
	// Ended is the stage of a task on another node that is gone, with its connections.
	Ended Stage = "ended"
)

// SetStage changes the stage of a backend of this node, if there is one. Put keeps it, unless
// the backend serves again. Confirm waits for the effect.
func (t *Table) SetStage(containerID string, stage Stage) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.local[containerID]
	if old == nil || old.choice.Stop == stage.Stop() {
		return
	}
	s := old.choice.Standing
	s.Stop = stage.Stop()
	t.put(t.local, old.Backend, s)
	t.repick()
	t.changed()
}

// mayLoseClients reports whether connections to a task's addresses may be led to other tasks.
func mayLoseClients(s condition.Standing) bool {
	return s.Traffic != condition.Serves || s.Checks != condition.ChecksPass
}

// SetListeners records where a stopping or withdrawn backend of this node listens, so that those ports are handed over.
func (t *Table) SetListeners(containerID string, listeners []netip.AddrPort) {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.local[containerID]
	if old == nil {
		return
	}
	if old.choice.Stop == condition.Live && !mayLoseClients(old.choice.Standing) {
		return
	}
	r := *old
	for _, l := range listeners { // a port that it has closed still has clients
		if l.Port() >= redirect.FirstClientPort && !l.Addr().IsLoopback() && !slices.Contains(r.Listens, l.Port()) && len(r.Listens) < maxListens {
			r.Listens = append(slices.Clip(r.Listens), l.Port())
		}
	}
	if len(r.Listens) > len(old.Listens) {
		t.replace(t.local, containerID, &r)
		t.repick()
		t.changed()
	}
}

// maxListens keeps a task from filling reports and rules.
const maxListens = 64

// serverPorts returns redirect.Virtual.ServerPorts for the backends that have the shared addresses.
func serverPorts(backends []*record, shared []netip.Addr) (ports []uint16) {
	for _, b := range backends {
		if !slices.ContainsFunc(b.Endpoints, func(e Endpoint) bool { return has(shared, e.Addr) }) {
			continue
		}
		ports = append(ports, b.Listens...)
		for _, p := range b.Ports {
			if p.Target >= redirect.FirstClientPort {
				ports = append(ports, p.Target)
			}
		}
	}
	slices.Sort(ports)
	return slices.Compact(ports)
}

// Confirm waits until the packet filters of this node and of the others (Config.Peers) hold
// all changes of this node's backends so far, or ctx is done.
func (t *Table) Confirm(ctx context.Context) error {
	err := t.Flush(ctx)
	if t.cfg.Peers == nil {
		return err
	}
	if peersErr := t.cfg.Peers(ctx); peersErr != nil {
		err = errors.Join(err, fmt.Errorf("other nodes: %w", peersErr))
	}
	return err
}

// AnnounceStop gives a backend that may still serve the stage Draining, and waits until all nodes
// know that the cluster stops it, or ctx is done. Then they know its successor too, so that its
// withdrawal leaves no pool empty.
func (t *Table) AnnounceStop(ctx context.Context, containerID string) error {
	if t.cfg.Peers == nil {
		return nil
	}
	t.SetStage(containerID, Draining)
	return t.cfg.Peers(ctx)
}
