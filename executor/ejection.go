// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/outlier"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/model/taskhealth"
	"satld/internal/util/loop"
)

// returnInterval is the time between two looks at an ejected task: it can also return by a verdict.
const returnInterval = time.Second

// mayEject reports whether a task is checked for ejection.
func mayEject(r Record) bool { return r.Eject && r.Phase.Passed() && !r.Phase.Stops() }

// checksID returns the monitor's ID for the checks of the container.
func (c *Container) checksID() string { return c.id + "/checks" }

// watchForFailure has the task checked, and keeps Record.Failing up to date, until ctx ends. condition.Pick decides
// which of such tasks are ejected.
func (r *run) watchForFailure(ctx context.Context) {
	r.c.checking.Lock()
	defer r.c.checking.Unlock()
	rec := r.c.record()
	r.health.Eject(ejectionOf(rec))
	ports := r.newPortsProbe(rec)
	defer r.endChecks(ports)
	r.probes.monitor.Watch(healthcheck.Watch{
		ID: r.c.checksID(), TaskID: rec.TaskID, Service: rec.ServiceID, Node: r.health, Role: taskhealth.Checks, Probe: ports,
		// For a Prober that knows no roles, this is a light probe without consequences.
		Settings: healthcheck.Settings{Kind: healthcheck.TCP, Action: healthcheck.None, Interval: time.Hour, StartInterval: time.Hour},
	})
	for ejected, recheck := false, time.Duration(-1); ; {
		if loop.Wait(ctx, r.health.checked, recheck); ctx.Err() != nil {
			return
		}
		_, e := r.health.Recorded()
		if e != ejectionOf(r.c.record()) {
			r.records.updateAsync(r.c, func(rec *Record) {
				rec.SetFailing(e.Failing)
				rec.InPenalty, rec.KeepsFailing = e.InPenalty, e.Lasting
			})
			r.backends.updateStanding(r.ctx, r.c)
		}
		if ejected, recheck = r.announceEjection(ejected, e.Failing), -1; ejected {
			recheck = returnInterval
		}
	}
}

func ejectionOf(r Record) taskhealth.Ejection {
	return taskhealth.Ejection{Failing: r.Failing, InPenalty: r.InPenalty, Lasting: r.KeepsFailing}
}

// endChecks ends the checks, and then frees what they have used.
func (r *run) endChecks(ports *portsProbe) {
	err := r.bg.bounded(probeStopTimeout, func(ctx context.Context) error { return r.probes.monitor.Remove(ctx, r.c.checksID()) })
	if err != nil && r.bg.ctx.Err() == nil {
		r.log.with(r.c.record()).Warn("check still running", "err", err)
	}
	if ports.sockets != nil {
		ports.sockets.Close()
	}
}

// announceEjection returns whether the task is ejected, and says so if that differs from was.
func (r *run) announceEjection(was bool, why string) (ejected bool) {
	rec := r.c.record()
	// An ejection that a verdict has followed lasts until the task serves.
	ejected = r.backends.choice(rec).Reason == condition.ReasonEjected || was && rec.Condition(false).Unhealthy()
	switch {
	case ejected == was:
	case ejected:
		r.log.with(rec).Warn("task ejected from traffic", "reason", why)
		r.events.publish(rec, dockerevents.Action("traffic_status: ejected"), "reason", why)
	case !rec.Phase.Stops():
		r.log.with(rec).Info("task no longer ejected")
		r.events.publish(rec, dockerevents.Action("traffic_status: returned"))
	}
	return ejected
}

// portsProbe fails while a task has closed a port. The checks use it if no probe of the task opens a connection.
type portsProbe struct {
	*run
	sockets sockets.Ports // nil if they cannot be read, or need not be
	ports   outlier.Ports
	lost    uint16 // as in the record
}

func (r *run) newPortsProbe(rec Record) *portsProbe {
	p := &portsProbe{run: r}
	connects := func(s healthcheck.Settings) bool { return s.GatesRunning() && s.Kind.Connects() }
	if rec.Host || slices.ContainsFunc(rec.Probing().All(), connects) {
		return p
	}
	p.ports.Published = publishedTCP(rec)
	if rec.LostPort != 0 {
		p.lost, p.ports.Expected = rec.LostPort, []uint16{rec.LostPort}
	}
	if ports, err := r.probes.networks.Ports(rec.RuntimeID()); err != nil {
		r.log.with(rec).Warn("cannot watch the listening sockets of task: only its probe can eject it", "err", err)
	} else {
		p.sockets = ports
	}
	return p
}

// Attempt implements probe.Probe.
func (p *portsProbe) Attempt(context.Context, time.Duration) probe.Result {
	r := probe.Result{Start: time.Now()}
	r.End = r.Start
	if p.sockets == nil {
		return r
	}
	listening, err := p.sockets.Listening(p.ports.Expected)
	if err != nil {
		p.log.with(p.c.record()).Debug("cannot list ports of task", "err", err) // it may have just ended
		r.ExitCode, r.Phase = -1, probe.PhaseSetup
		return r
	}
	port := p.ports.Missing(listening, p.lastPass(), r.Start)
	if port != p.lost {
		p.lost = port
		p.records.updateAsync(p.c, func(rec *Record) { rec.LostPort = port })
	}
	if port != 0 {
		r.ExitCode, r.Phase, r.Output = 1, probe.PhaseConnect, fmt.Sprintf("it no longer listens on port %d", port)
	}
	return r
}

// lastPass returns when a probe began whose last result is a pass, or zero.
func (p *portsProbe) lastPass() time.Time {
	ids := []string{p.c.id, p.c.readyID()}
	for i, s := range p.c.record().Probing().All() {
		h, _ := p.probes.monitor.Get(ids[i])
		if last := len(h.Log) - 1; s.GatesRunning() && last >= 0 && h.FailingStreak == 0 && !h.Log[last].Busy {
			return h.Log[last].Start
		}
	}
	return time.Time{}
}
