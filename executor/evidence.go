// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"time"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/diskspace"
)

// listenersFor is how long the listeners of a task are reused: on FreeBSD a sample runs netstat(1), and
// waiting clients ask five times a second.
const listenersFor = 2 * time.Second

// listeners are the TCP ports that a task listened on at one moment.
type listeners struct {
	ports []healthcheck.Listener
	at    time.Time
}

// Evidence returns what this node knows about why tasks fail or have failed, by their IDs. It leaves out
// tasks that have no container here, and those that it has not reached when ctx ends.
func (e *taskExecutor) Evidence(ctx context.Context, taskIDs []string) map[string]healthcheck.Evidence {
	all := make(map[string]healthcheck.Evidence)
	for _, id := range taskIDs {
		if c, ok := e.registry.byID(e.registry.idOfTask(id)); ok && ctx.Err() == nil {
			rec := c.record()
			told := e.reports.evidence(c, rec)
			if rec.State.Live() && !told.Failing() && e.backends.condition(rec).Passed() { // another service may look for it at the wrong address
				told.Listening = e.reports.listening(c, rec)
			}
			all[id] = told
		}
	}
	return all
}

// evidence returns the probe results, the state, the listeners and the last output of a task.
func (rep *reporter) evidence(c *Container, rec Record) healthcheck.Evidence {
	e := healthcheck.NoEvidence()
	h := rep.probes.health(c)
	if ready := rep.probes.readiness(c); h != nil && !h.Evidence.Failing() && ready != nil && (ready.Evidence.Failing() || ready.Run.Passes > 0) {
		h = ready
	}
	if h != nil && h.Evidence.ProbeSequence != nil {
		e = h.Evidence
		e.Unhealthy, e.Passes = h.Status == healthcheck.Unhealthy, h.Run.Passes
	}
	if h != nil && rec.Phase == record.PhaseUnhealthy && rec.State.Live() {
		e.Recovery = h.Recovering()
	}
	stopped := c.signalled.Load() || rec.Killed || !rec.CommandAt.IsZero()
	if e.Failing() && rec.State.Live() && !stopped && rep.gone(rec) {
		e = healthcheck.NoEvidence() // the probe has met a process that died, whose exit follows
	}
	e.Defect, e.Volumes, e.Unwritable = rec.Defect, rec.Space, rec.Unwritable
	if e.Failing() {
		e.Listening, e.ProbeDefect = rep.listening(c, rec), rep.probeDefect(c, rec, h)
		if e.Volumes == nil {
			e.Volumes = slices.DeleteFunc(rep.volumes.Disks(), func(d diskspace.Disk) bool { return !slices.Contains(writtenVolumes(rec), d.Volume) })
		}
	}
	if hangs(e) {
		e.Stall = rep.stall(c, rec)
	}
	e.Compute = computeOf(rec)
	e.Compute.Crashed = rec.State == Exited && !stopped && (!rec.Phase.Stops() || e.Failing()) // after its probes, this daemon knows of any signal
	e.Console = rep.console(rec)
	return e
}

// gone reports whether the first process of a run has ended.
func (rep *reporter) gone(rec Record) bool {
	_, running, err := rep.runtime.Running(rep.bg.ctx, rec.RuntimeID())
	return err == nil && !running
}

// listening returns the ports that a task listens on. After its stop signal they are those of the last sample.
func (rep *reporter) listening(c *Container, rec Record) []healthcheck.Listener {
	c.mu.Lock()
	known, signalled := c.listeners, c.signalled.Load()
	c.mu.Unlock()
	if !rec.State.Live() || signalled || time.Since(known.at) < listenersFor {
		return known.ports
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(rep.bg.ctx), consoleTimeout)
	defer cancel()
	if sight := rep.probes.newSampler(rec).Look(ctx, taskhealth.Look{At: taskhealth.TCPServers}); sight.Reading == taskhealth.Read {
		known = listeners{at: time.Now()}
		for _, s := range sight.Servers {
			known.ports = append(known.ports, healthcheck.Listener{Port: s.Addr.Port(), Loopback: s.Addr.Addr().IsLoopback(), IPv6Only: s.IPv6Only})
		}
		known.ports = slices.Compact(known.ports)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = known
	return known.ports
}
