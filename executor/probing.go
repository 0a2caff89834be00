// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/jail"
	"satld/network"
)

// probes starts and stops the probing of containers, and returns their health.
type probes struct {
	monitor   *healthcheck.Monitor
	newProbe  func(healthcheck.Settings, probe.Target) probe.Probe
	runtime   jail.Runtime
	networks  Networks
	jailFirst bool
	bg        *background
	log       logger
}

// watch has the monitor judge a container's run.
func (p *probes) watch(c *Container, pid int, adopted bool, node *healthNode) {
	rec := c.record()
	dualStack := slices.ContainsFunc(p.networks.Attachments(rec.RuntimeID()), func(a network.Attachment) bool { return a.Addr6.IsValid() })
	w := healthcheck.Watch{
		ID: c.id, TaskID: rec.TaskID, Service: rec.ServiceID, Started: rec.Started, Policy: rec.Probing(), Node: node,
		Setup: taskhealth.Setup{
			Gated: rec.Probing().GatesRunning, StopsAtOnce: !needsPermission(rec),
			Ports: rec.Ports, ProbedPorts: rec.ProbedPorts(), UnprobedPort: rec.HasUnprobedPort(), DualStack: dualStack,
			Label: rec.AdvisoryCheck(), OwnCommand: rec.OwnCommand,
		},
		NewProbe: func(s healthcheck.Settings) probe.Probe { return p.probeOf(c, pid, s) },
		Current:  func() healthcheck.Settings { return c.record().Probing().Settings },
		Adopted:  adopted, Recorded: rec.Findings,
	}
	w.Recorded.Advisory = rec.AdvisoryState()
	if rec.Replaceable() {
		w.Condemned = rec.Reason
	}
	p.monitor.Watch(w)
	if rec.State == Paused {
		p.monitor.Pause(c.id)
	}
}

// probeOf returns a probe of a running container.
func (p *probes) probeOf(c *Container, pid int, s healthcheck.Settings) probe.Probe {
	rec := c.record()
	t := p.target(c, rec)
	t.Root = sync.OnceValue(func() string { return p.hostRoot(rec, pid) })
	return p.newProbe(s, t)
}

// target returns how a probe reaches a container: at its own address, and not at a published port.
func (p *probes) target(c *Container, r Record) probe.Target {
	t := probe.Target{Runner: p.runtime, ContainerID: r.RuntimeID(), Opened: c.noteProbe, RoutePort: c.awaitRoutePort}
	if r.Host {
		t.Addr, t.Addr6, t.Shared = netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback(), true
		return t
	}
	attachments := p.networks.Attachments(r.RuntimeID())
	for _, at := range attachments { // the first address of each family
		t.Addr, t.Addr6 = cmp.Or(t.Addr, at.Addr.Addr()), cmp.Or(t.Addr6, at.Addr6.Addr())
	}
	if slices.ContainsFunc(attachments, func(at network.Attachment) bool { return at.LAN }) {
		t.Dial = func(ctx context.Context, _, address string) (net.Conn, error) {
			to, err := netip.ParseAddrPort(address)
			if err != nil {
				return nil, err
			}
			return p.networks.DialInside(ctx, r.RuntimeID(), to)
		}
	}
	return t
}

// hostRoot returns the path of a running container's "/" on this host.
func (p *probes) hostRoot(r Record, pid int) string {
	if !p.jailFirst {
		return fmt.Sprintf("/proc/%d/root", pid) // includes the mounts of its namespace
	}
	root, err := jailRoot(context.Background(), r)
	if err != nil {
		p.log.with(r).Warn("file probes will not see the mounts of container", "err", err)
		return r.Root
	}
	return root
}

// stop ends the probing of a container, and waits for a limited time for a running probe. It
// keeps the last health.
func (p *probes) stop(c *Container) {
	for role := range taskhealth.Probes {
		if h, ok := p.monitor.Get(c.id, role); ok {
			h.NextProbe, h.DueSince = time.Time{}, time.Time{}
			c.mu.Lock()
			c.lastHealth[role] = &h
			c.mu.Unlock()
		}
	}
	err := p.bg.bounded(probeStopTimeout, func(ctx context.Context) error { return p.monitor.Remove(ctx, c.id) })
	if err != nil {
		p.log.with(c.record()).Warn("probe still running", "err", err)
	}
	p.networks.CloseIdle(c.record().RuntimeID())
}

// health returns the current or last health of a container. It returns nil only if there is no
// probe, the probe is waived, or the container never ran: clients must not take "not probed yet" for "no probe".
func (p *probes) health(c *Container) *healthcheck.Health {
	if c.record().Live.Waived {
		return nil
	}
	if h, ok := p.monitor.Get(c.id, taskhealth.Live); ok {
		return &h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, probed := c.rec.Settings(); !probed {
		return nil
	}
	h := healthcheck.Health{Log: []healthcheck.Result{}}
	switch {
	case c.lastHealth[taskhealth.Live] != nil:
		h = *c.lastHealth[taskhealth.Live]
	case c.rec.Failure() != "": // found by an earlier daemon
		h.Status = healthcheck.Unhealthy
	case !c.rec.State.Live() && c.rec.State != Restarting:
		return nil
	}
	return &h
}

// current returns the health by each probe of a container that is being probed.
func (p *probes) current(c *Container) (all []healthcheck.Health) {
	for role := range taskhealth.Probes {
		if h, ok := p.monitor.Get(c.id, role); ok {
			all = append(all, h)
		}
	}
	return all
}

// readiness returns the current or last health by a readiness probe beside the liveness probe, or nil.
func (p *probes) readiness(c *Container) *healthcheck.Health {
	if h, ok := p.monitor.Get(c.id, taskhealth.Ready); ok {
		return &h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.lastHealth[taskhealth.Ready]
}
