// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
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

// readyID returns the monitor's ID for a readiness probe beside the container's liveness probe.
func (c *Container) readyID() string { return c.id + "/ready" }

// start begins to probe a container's run.
func (p *probes) start(c *Container, policy healthcheck.Policy, pid int, adopted bool, node *healthNode) {
	rec := c.record()
	watch := func(id string, role taskhealth.Role, s healthcheck.Settings, v record.Verdict) healthcheck.Watch {
		made := p.newProbe(s, p.target(c, rec, pid))
		return healthcheck.Watch{
			ID: id, TaskID: rec.TaskID, Service: rec.ServiceID, Started: rec.Started, Proof: c.proof(),
			Adopted: adopted, Proved: adopted && !v.Pending && !v.Waived && s.GatesRunning(), Withdrawn: adopted && v.Reason != "",
			Settings: s, Probe: made, Changed: c.addVerdict, Failing: c.countFailing,
			Node: node, Role: role,
		}
	}
	live := watch(c.id, taskhealth.Live, policy.Settings, rec.Live)
	live.Required, live.Waived, live.FastestPass = c.requirements, rec.Live.Waived, rec.FastestPass
	live.Current = func() healthcheck.Settings { return c.record().Probing().Settings }
	p.monitor.Watch(live)
	if policy.Ready != nil {
		p.monitor.Watch(watch(c.readyID(), taskhealth.Ready, policy.Ready.Settings, rec.Ready))
	}
	if rec.State == Paused {
		p.pause(c)
	}
}

// pause suspends the probes of a container.
func (p *probes) pause(c *Container) {
	p.monitor.Pause(c.id)
	p.monitor.Pause(c.readyID())
}

// resume undoes pause.
func (p *probes) resume(c *Container) {
	p.monitor.Resume(c.id)
	p.monitor.Resume(c.readyID())
}

// countFailing records that a probe has begun or ended a streak of failures.
func (c *Container) countFailing(failing bool) {
	c.change(func(r *Record) {
		if failing {
			r.FailingProbes++
		} else {
			r.FailingProbes--
		}
	})
}

// target returns what a probe needs to reach a container: the container's own address, not a
// published port, and its own root.
func (p *probes) target(c *Container, r Record, pid int) probe.Target {
	t := p.endpoint(c, r)
	t.Root = p.hostRoot(r, pid)
	return t
}

// endpoint is target for a probe that reads no file.
func (p *probes) endpoint(c *Container, r Record) probe.Target {
	t := probe.Target{Runner: p.runtime, ContainerID: r.RuntimeID(), Opened: c.noteProbe}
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
	keep := func(id string, last **healthcheck.Health) {
		if h, ok := p.monitor.Get(id); ok {
			h.NextProbe, h.DueSince = time.Time{}, time.Time{}
			c.mu.Lock()
			*last = &h
			c.mu.Unlock()
		}
	}
	keep(c.id, &c.health)
	keep(c.readyID(), &c.readiness)
	err := p.bg.bounded(probeStopTimeout, func(ctx context.Context) error {
		return errors.Join(p.monitor.Remove(ctx, c.id), p.monitor.Remove(ctx, c.readyID()))
	})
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
	if h, ok := p.monitor.Get(c.id); ok {
		return &h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, probed := c.rec.Settings(); !probed {
		return nil
	}
	h := healthcheck.Health{Log: []healthcheck.Result{}}
	switch {
	case c.health != nil:
		h = *c.health
	case c.rec.Failure() != "": // found by an earlier daemon
		h.Status = healthcheck.Unhealthy
	case !c.rec.State.Live() && c.rec.State != Restarting:
		return nil
	}
	return &h
}

// readiness returns the current or last health by a readiness probe beside the liveness probe, or nil.
func (p *probes) readiness(c *Container) *healthcheck.Health {
	if h, ok := p.monitor.Get(c.readyID()); ok {
		return &h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.readiness
}
