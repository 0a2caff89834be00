// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/network"
)

const (
	// awaitedFor is how long a connection must have had no answer to count.
	awaitedFor = time.Second
	// stallKept is how long a server stays in the evidence. A proxy waits for it only while a probe waits too.
	stallKept = time.Minute
	// fewestPeriods is how many periods of the CPU limit a share of them needs.
	fewestPeriods = 10
)

// stallSample is what was last seen of a task whose probe times out.
type stallSample struct {
	condition.Stall
	at, awaited time.Time                // of the sample, and of the last one that found a server
	cpu         container.ThrottlingData // at the end of the time that Throttled is about
}

// hangs reports whether the last probe has failed in a way that a stalled process explains.
func hangs(e healthcheck.Evidence) bool {
	if !e.Failing() {
		return false
	}
	last := e.ProbeSequence[len(e.ProbeSequence)-1].Result
	return e.Phase == probe.PhaseRun || last == "timed_out" || last == probe.StatusStale
}

// noteStall samples a task whose probe hangs, so that the evidence is there when the probe no longer waits.
func (rep *reporter) noteStall(c *Container) {
	if rep.probeHangs(c) {
		rep.stall(c, c.record())
	}
}

// probeHangs reports whether any probe of a task hangs.
func (rep *reporter) probeHangs(c *Container) bool {
	return slices.ContainsFunc(rep.probes.current(c), func(h healthcheck.Health) bool { return hangs(h.Evidence) })
}

// stall returns what may hold up a task. After its stop signal that is the last sample. Only Linux tells.
func (rep *reporter) stall(c *Container, rec Record) condition.Stall {
	c.mu.Lock()
	s := c.stall
	c.mu.Unlock()
	if rep.probes.jailFirst || !rec.State.Live() || c.signalled.Load() || time.Since(s.at) < listenersFor {
		return s.Stall
	}
	if time.Since(s.at) > stallKept {
		s = stallSample{cpu: s.cpu}
	}
	s.at = time.Now()
	err := rep.bg.bounded(consoleTimeout, func(ctx context.Context) error {
		if rec.HostConfig.NanoCPUs > 0 {
			usage, err := rep.runtime.Usage(ctx, rec.RuntimeID())
			if err != nil {
				return err
			}
			s.addCPU(usage.CPUStats.ThrottlingData)
		}
		if rec.Host {
			return nil
		}
		sample, err := rep.probes.networks.Sockets(ctx, rec.RuntimeID())
		if server := awaited(sample.Conns); server != nil {
			s.Awaits, s.awaited = rep.identify(rec, *server), s.at
		} else if s.at.Sub(s.awaited) > stallKept {
			s.Awaits = nil
		}
		return err
	})
	if err != nil {
		rep.log.with(rec).Debug("cannot sample task", "err", err) // it may have just ended
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stall = s
	return s.Stall
}

// addCPU takes the counters of the CPU limit.
func (s *stallSample) addCPU(now container.ThrottlingData) {
	if now.Periods < s.cpu.Periods { // it was restarted
		s.cpu = container.ThrottlingData{}
	}
	if periods := now.Periods - s.cpu.Periods; periods >= fewestPeriods {
		share := int(min(100*(now.ThrottledPeriods-s.cpu.ThrottledPeriods)/periods, 100)) //nolint:gosec // at most 100
		if s.cpu, s.Throttled = now, 0; share > 50 {
			s.Throttled = share
		}
	}
}

// awaited returns the server that most outgoing connections wait for, or nil.
func awaited(conns []sockets.Conn) (most *condition.Server) {
	counts := make(map[condition.Server]int)
	for _, c := range conns {
		if !c.Inbound && (c.Connecting || c.Awaiting && c.Idle >= awaitedFor) {
			s := condition.Server{Addr: c.Remote, Connecting: c.Connecting}
			if counts[s]++; most == nil || counts[s] > counts[*most] {
				most = &s
			}
		}
	}
	return most
}

// identify adds who has the address of a server.
func (rep *reporter) identify(rec Record, s condition.Server) *condition.Server {
	addr := s.Addr.Addr()
	near := func(a network.Attachment) bool {
		return !a.LAN && (a.Addr.Contains(addr) || a.Addr6.Contains(addr)) && !slices.Contains([]netip.Addr{a.Gateway, a.Gateway6}, addr)
	}
	var used bool
	s.Service, used = rep.traffic.ServiceAt(addr)
	s.Vacant = s.Connecting && !used && slices.ContainsFunc(rep.probes.networks.Attachments(rec.RuntimeID()), near)
	return &s
}
