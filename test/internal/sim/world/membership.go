// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"satld/network"
	"satld/test/internal/schedule"
)

// form starts the daemons, and joins them to the first.
func (w *world) form(managers int) error {
	for _, m := range w.machines {
		if err := m.startDaemon(); err != nil {
			return err
		}
	}
	for _, m := range w.machines[1:] {
		if err := m.join(context.Background(), w.machines[0].daemon, int(m.name) <= managers); err != nil {
			return err
		}
	}
	time.Sleep(time.Second)
	return nil
}

func (m *machine) join(ctx context.Context, leader *daemon, manager bool) error {
	tokens, err := leader.operator().JoinTokens(ctx)
	if err != nil {
		return err
	}
	token := tokens.Worker
	if manager {
		token = tokens.Manager
	}
	if err := m.daemon.operator().Join(ctx, leader.m.currentAddr().String(), token); err != nil {
		return fmt.Errorf("join %v: %w", m.name, err)
	}
	return nil
}

// replacing reports whether a node is outside of the cluster.
func (w *world) replacing() bool {
	return slices.ContainsFunc(w.machines, func(m *machine) bool { return m.outside })
}

// replace plays Leave and Lose.
func (w *world) replace(m *machine, step schedule.Step) {
	d, manager := m.daemon, m.manages()
	if w.replacing() || within(patience, w.rolesChanged) || manager == m.spec.worker ||
		manager && (step.Op == schedule.Leave || count(w.machines, (*machine).manages) < 3) {
		w.logf("  the cluster needs that node")
		return
	}
	m.outside, m.left = true, time.Now()
	if step.Op == schedule.Lose {
		w.restart(m, step, func() { m.rejoin(manager) })
		return
	}
	w.faults.Go(func() {
		if err := d.operator().Leave(context.Background()); err != nil {
			w.abort(err)
		}
		w.lasts(step, func() { m.rejoin(false) })
	})
}

// loseDisk drops what losePower has left.
func (m *machine) loseDisk() error {
	m.w.locked(func() {
		clear(m.processes)
		clear(m.images)
		m.networks = map[string]network.Network{network.DefaultID: m.networks[network.DefaultID]}
	})
	return os.RemoveAll(m.dir)
}

// rejoin removes the machine's node from the cluster, and makes it a new one.
func (m *machine) rejoin(manager bool) {
	w := m.w
	w.locked(func() { m.removed = time.Now() })
	w.insist(func(ctx context.Context, leader *daemon) error { return leader.operator().RemoveNode(ctx, m.name) })
	w.insist(func(ctx context.Context, leader *daemon) error {
		if m.daemon.node.ClusterID() == leader.node.ClusterID() { // an earlier attempt has succeeded after all
			return nil
		}
		return m.join(ctx, leader, manager)
	})
	w.locked(func() { m.outside, w.rolesChanged = false, time.Now() })
	w.logf("%v has joined again", m.name)
}

// insist repeats a command until it succeeds, which it must once other faults have ended.
func (w *world) insist(command func(context.Context, *daemon) error) {
	err := errors.New("there is no leader")
	for begun := time.Now(); within(convergence, begun); time.Sleep(time.Second) {
		var leader *daemon
		w.locked(func() {
			if m := w.leader(); m != nil {
				leader = m.daemon
			}
		})
		if leader == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		err = command(ctx, leader)
		if cancel(); err == nil {
			return
		}
		w.logf("  %v", err)
	}
	w.abort(err)
}
