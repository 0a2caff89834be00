// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/image"
	"satld/internal/fault"
	"satld/jail"
)

// probes starts and stops the probing of containers, and returns their health.
type probes struct {
	prober    Prober
	runtime   jail.Runtime
	networks  Networks
	jailFirst bool
	bg        *background
	log       logger
}

// settings returns the settings of the container's probe: its healthcheck and labels,
// completed by defaults. ok is false if it has no probe.
func (r Record) settings() (s healthcheck.Settings, ok bool) {
	if r.Config == nil {
		return healthcheck.Settings{}, false
	}
	p, err := r.probe()
	return p.Settings, err == nil && p.Probed
}

func (r Record) probe() (healthcheck.Policy, error) {
	return healthcheck.Resolve(r.probeSpec())
}

func (r Record) probeSpec() healthcheck.Spec {
	return healthcheck.Spec{Healthcheck: r.Config.Healthcheck, Labels: r.Config.Labels, TargetPort: r.ProbePort, Container: r.TaskID == ""}
}

// inheritHealthcheck completes the healthcheck from the image, if the container inherits, and checks the result.
func (r *Record) inheritHealthcheck(img image.Image) (healthcheck.Policy, error) {
	spec, err := r.probeSpec().WithImage(img.Config.Config.Healthcheck)
	if err != nil {
		return healthcheck.Policy{}, err
	}
	r.Config.Healthcheck = spec.Healthcheck
	return r.probe()
}

// start begins to probe a container's run.
func (p *probes) start(c *Container, s healthcheck.Settings, pid int, adopted bool) {
	rec := c.record()
	p.prober.Watch(healthcheck.Watch{
		ID: c.id, TaskID: rec.TaskID, Service: rec.ServiceID, Started: rec.Started,
		Adopted: adopted, Proved: adopted && rec.Phase.passed() && s.GatesRunning(),
		Withdrawn: adopted && (rec.Phase == phaseUnhealthy || rec.Phase == phaseReplaceable),
		Settings:  s, Probe: healthcheck.NewProbe(s, p.target(rec, pid)), Changed: c.addVerdict, Failing: c.countFailing,
	})
	if rec.State == Paused {
		p.prober.Pause(c.id)
	}
}

// countFailing records that a probe has begun or ended a streak of failures.
func (c *Container) countFailing(failing bool) {
	c.change(func(r *Record) {
		if failing {
			r.failingProbes++
		} else {
			r.failingProbes--
		}
	})
}

// target returns what a probe needs to reach a container: the container's own address, not a
// published port, and its own root.
func (p *probes) target(r Record, pid int) probe.Target {
	t := probe.Target{Runner: p.runtime, ContainerID: r.runtimeID(), Root: p.hostRoot(r, pid)}
	if r.Host {
		t.Addr, t.Addr6, t.Shared = netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback(), true
		return t
	}
	for _, at := range p.networks.Attachments(r.runtimeID()) { // the first address of each family
		t.Addr, t.Addr6 = cmp.Or(t.Addr, at.Addr.Addr()), cmp.Or(t.Addr6, at.Addr6.Addr())
	}
	return t
}

// hostRoot returns the path of a running container's "/" on this host.
func (p *probes) hostRoot(r Record, pid int) string {
	if p.jailFirst {
		return r.Root // a jail's mounts are visible on the host
	}
	return fmt.Sprintf("/proc/%d/root", pid) // includes the mounts of its namespace
}

// stop ends the probing of a container, and waits for a limited time for a running probe. It
// keeps the last health.
func (p *probes) stop(c *Container) {
	if h, ok := p.prober.Get(c.id); ok {
		h.NextProbe, h.DueSince = time.Time{}, time.Time{}
		c.mu.Lock()
		c.health = &h
		c.mu.Unlock()
	}
	err := p.bg.bounded(probeStopTimeout, func(ctx context.Context) error { return p.prober.Remove(ctx, c.id) })
	if err != nil {
		p.log.with(c.record()).Warn("probe still running", "err", err)
	}
}

// health returns the current or last health of a container. It returns nil only if there is no
// probe or the container never ran: clients must not take "not probed yet" for "no probe".
func (p *probes) health(c *Container) *healthcheck.Health {
	if h, ok := p.prober.Get(c.id); ok {
		return &h
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, probed := c.rec.settings(); !probed {
		return nil
	}
	h := healthcheck.Health{Log: []healthcheck.Result{}}
	switch {
	case c.health != nil:
		h = *c.health
	case c.rec.failure() != "": // found by an earlier daemon
		h.Status = healthcheck.Unhealthy
	case !c.rec.State.Live() && c.rec.State != Restarting:
		return nil
	}
	return &h
}

// setHealthcheck completes the healthcheck of a container of `run` from its image, and checks it. It
// returns warnings. Rules: docs/health.md, "Containers of docker run".
func (r *Record) setHealthcheck(img image.Image) (warnings []string, err error) {
	ports, err := requestedPorts(r.Config, r.HostConfig)
	if err != nil {
		return nil, err
	}
	if len(ports) > 0 {
		r.ProbePort = ports[0].Target
	}
	p, err := r.inheritHealthcheck(img)
	if err != nil {
		return nil, err
	}
	if policy := r.policy(); p.Probed && p.Settings.Action == healthcheck.Replace && policy.IsNone() {
		return nil, fault.Invalid("label satl.health.action=replace needs a restart policy, such as --restart always, which starts the container again")
	}
	return p.Warnings, nil
}
