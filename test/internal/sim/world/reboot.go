// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"fmt"
	"slices"
	"time"

	"satld/internal/model/shutdown"
	"satld/internal/util/loop"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// reboot shuts a machine down in order, and boots it after the step's time.
func (w *world) reboot(m *machine, step schedule.Step) {
	d := m.daemon
	m.leaving = time.Now()
	node := &shutdown.Node{Containers: d.exec, Cluster: d.node, Log: d.logger(), Connections: func(context.Context) (int, error) { return 0, nil }}
	limits := shutdown.Limits{Timeout: shutdown.DefaultTimeout}
	if m.boots%2 == 1 { // behind a load balancer
		limits.Notice = shutdown.DefaultNotice
	}
	w.faults.Go(func() {
		var err error
		if <-loop.Go(func() { d.sockets.Enter(); err = node.Run(context.Background(), limits) }); err != nil {
			w.abort(fmt.Errorf("shut down %v: %w", m.name, err))
		}
		w.logf("%v is shut down", m.name)
		w.locked(func() {
			for _, p := range m.processes {
				if p.running() {
					w.broken(sim.Orderly, "%v outlives the shutdown of its node", p)
				}
			}
			m.daemon = nil
		})
		d.stop()
		var plug func()
		w.locked(func() {
			d.detach()
			plug = m.unplug()
			m.losePower()
			m.leaving, w.disturbed = time.Time{}, time.Now()
		})
		w.lasts(step, func() {
			w.locked(func() { plug(); m.off = false })
			if err := m.startDaemon(); err != nil {
				w.abort(err)
			}
		})
	})
}

// checkShutdown judges the first signal to a process whose machine shuts down.
func (s *service) checkShutdown(p *process) {
	if p.m.leaving.IsZero() || !p.ordered.IsZero() || !p.healthy() {
		return
	}
	for _, m := range s.w.machines {
		if m.inTouch(p.m, reconnection) && !within(reconnection, m.unled) && slices.Contains(m.pool(s.name), p) {
			s.w.broken(sim.Orderly, "%v is stopped while %v routes to it", p, m.name)
		}
	}
	web := s.w.serviceNamed("web")
	if s.name != "db" || web == nil || slices.ContainsFunc(web.specs, func(c schedule.Service) bool {
		return !c.Has(schedule.RequiresDB) && !c.Has(schedule.AfterDB)
	}) {
		return
	}
	for _, client := range web.running() {
		if client.m == p.m {
			s.w.broken(sim.Orderly, "%v is stopped before its client %v", p, client)
		}
	}
}

// leavesAlone reports whether the machine of a process shuts down, and no successor can serve first.
func (s *service) leavesAlone(p *process) bool {
	since := p.m.leaving
	if since.IsZero() {
		return false
	}
	if !within(shutdown.DefaultTimeout/3-time.Second, since) || !within(suspicion, p.m.led) || s.spec.Has(schedule.Global) || s.hasData(s.spec) {
		return true
	}
	if slices.ContainsFunc(s.processes, func(o *process) bool { return o.harmed.After(since) || o.crashed() && o.exit.At.After(since) }) {
		return true
	}
	return slices.ContainsFunc(s.specsOf(p), func(c schedule.Service) bool {
		stopsFirst := c.Has(schedule.StopFirst) || c.Has(schedule.Address)
		return c.Has(schedule.HostPort) || stopsFirst && s.replicas() == 1 || !slices.ContainsFunc(s.w.machines, func(m *machine) bool {
			there := count(s.running(), func(o *process) bool { return o.m == m })
			if m.disk.freed.After(since) {
				return false // it is full, or was when the successor came
			}
			if m.isolated() {
				return false // no task can reach it, although the leader may still call it ready
			}
			return m.takes(c) && m.leaving.IsZero() && m.awake() && !m.spec.down && c.Fits(there, 2) // others may have the memory
		})
	})
}
