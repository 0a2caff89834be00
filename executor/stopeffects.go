// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/stop"
	"satld/internal/host/sockets"
	"satld/internal/util/loop"
	"satld/network"
	"satld/traffic/dns"
)

// sampleTimeout bounds one look at a task's sockets.
const sampleTimeout = 5 * time.Second

// step passes an event to the run's stop, records the result, and begins the next action.
func (r *run) step(e stop.Event) {
	rec, before := r.c.record(), r.stop
	if before.Stage == stop.Running {
		before.Target, before.Progress = r.stopTarget(rec), rec.Progress
	}
	s, a := stop.Step(before, e, time.Now())
	r.stop = s
	if s.Stage > stop.Announcing && (!rec.Phase.Stops() || s.Order != before.Order || s.Progress != before.Progress) {
		r.records.updateAsync(r.c, func(rec *Record) { recordStop(rec, s) })
	}
	log := r.log.with(rec)
	if s.InUse && before.Stage == stop.Draining && s.Stage != stop.Draining {
		took := time.Since(s.DrainBy) + s.Drain
		log.Info("drained", "took", took.String(), "in_use", took >= stop.DrainLimit)
	}
	switch {
	case s.Stage == stop.Draining && before.Stage != s.Stage && s.Drain > 0:
		log.Info("draining", "for", s.Drain.String())
	case s.InUse && !before.InUse:
		log.Info("draining until clients have left", "at_most", stop.DrainLimit.String())
	case s.Stage == stop.Saving && before.Stage == stop.Draining:
		log.Info("task has idle connections: hand-over postponed until it has ended")
	case s.Stage == stop.Commanding && r.commandEnded == nil:
		r.commandEnded = make(chan struct{})
		r.bg.Go(func() { r.runStopCommand(s.CommandBy.Sub(s.CommandAt)) })
	case s.Stage == stop.Signalling && r.commandEnded == nil && !s.CommandAt.IsZero():
		log.Warn("stop command not repeated: an earlier daemon began it, and may have cut it short")
	}
	if a.Do == stop.Continue {
		return
	}
	r.interrupt()
	ctx, cancel := context.WithCancel(r.ctx)
	outcome := make(chan stop.Event, 1)
	r.interrupt, r.outcome = cancel, outcome
	if a.Do != stop.Idle {
		r.bg.Go(func() { outcome <- r.perform(ctx, a, s) })
	}
}

// perform performs an action of a stop.
func (r *run) perform(ctx context.Context, a stop.Action, s stop.State) stop.Event {
	if a.After > 0 && !loop.Sleep(ctx, a.After) {
		return stop.Done{}
	}
	if !a.Until.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, a.Until)
		defer cancel()
	}
	rec, table := r.c.record(), r.backends.traffic
	log := r.log.with(rec)
	var unconfirmed error
	switch a.Do {
	case stop.Announce:
		unconfirmed = table.AnnounceStop(ctx, rec.ID)
	case stop.Withdraw:
		if r.backends.update(ctx, r.c); r.unreported.Swap(false) {
			r.reports.reportFailure(r.c, "")
		}
		r.probes.stop(r.c)
	case stop.Confirm:
		r.backends.publishStage(r.c)
		if unconfirmed = table.Confirm(ctx); unconfirmed == nil {
			unconfirmed = r.backends.traffic.FlushPorts(ctx, rec.ID)
		}
	case stop.Look:
		return r.look(ctx, rec)
	case stop.Save:
		r.records.awaitSaved(ctx, r.c)
	case stop.Command:
		loop.Wait(ctx, r.commandEnded, -1)
	case stop.Signal:
		r.signal(rec, s)
	case stop.Kill:
		if s.Stage == stop.Exiting && s.Signal != syscall.SIGKILL {
			log.Info("grace period over: killing container", "grace", s.Grace.String())
		}
		if err := r.runtime.Kill(ctx, rec.RuntimeID(), int(syscall.SIGKILL)); err != nil && ctx.Err() == nil && s.Stage == stop.Killing {
			log.Warn("cannot kill container", "err", err)
		}
	case stop.GiveUp:
		log.Error("cannot stop container", "err", errStuck(r.c))
		r.abandon(r.c)
	}
	switch {
	case unconfirmed == nil, errors.Is(ctx.Err(), context.Canceled):
	case s.Planned:
		log.Error("traffic change still not confirmed; continuing", "err", unconfirmed)
	default:
		log.Info("hand-over not confirmed by all nodes; continuing", "err", unconfirmed)
	}
	return stop.Done{}
}

func (r *run) stopTarget(rec Record) stop.Target {
	argv, err := StopCommand(rec.Config)
	if err != nil { // admitted by a release that does not know the label
		r.log.with(rec).Warn("stop command skipped", "err", err)
	}
	target := stop.Target{
		Command: argv != nil, Overlay: r.backends.knownToPeers(rec), PF: r.jailFirst && rec.TaskID != "", Ignored: ignoredConns(rec),
		Networks: slices.DeleteFunc(r.networks.Attachments(rec.RuntimeID()), func(a network.Attachment) bool {
			e, _ := rec.Endpoint(a.NetworkID)
			return e.Ingress || a.LAN // the clients on a LAN cannot be sent elsewhere
		}),
	}
	if len(target.Networks) > 0 && r.backends.traffic.Distinct(rec.ServiceID) {
		target.CachedFor = dns.MaxTTL
	}
	return target
}

// ignoredConns returns stop.Target.Ignored for a task. Its probes come from this node, and so may
// the clients of its published ports and routes, which have been sent elsewhere.
func ignoredConns(r Record) (n int) {
	if r.HasOutsideClients() {
		return math.MaxInt
	}
	for _, s := range r.Probing().All() {
		if s.Kind.Connects() {
			n += int(stop.QuietTime/max(s.Interval, time.Millisecond)) + 1
		}
	}
	return n
}

// look samples a task's sockets.
func (r *run) look(ctx context.Context, rec Record) stop.Sample {
	if rec.Host { // its sockets are among those of the host, and no name leads to it
		return stop.Sample{}
	}
	limited, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	s, err := r.probes.networks.Sockets(limited, rec.RuntimeID())
	switch {
	case err != nil && ctx.Err() != nil: // the stop has moved on
		return stop.Sample{}
	case sockets.Transient(err):
		r.log.with(rec).Warn("cannot look for clients of task; assuming that it has some", "err", err)
		return stop.Sample{Missed: true, Served: r.backends.traffic.Served(rec.ServiceID)}
	case err != nil:
		r.log.with(rec).Warn("cannot look for clients of task; not waiting for them", "err", err)
		return stop.Sample{}
	}
	r.backends.traffic.SetListeners(rec.ID, s.Listeners)
	return stop.Sample{Sample: s, Served: r.backends.traffic.Served(rec.ServiceID)}
}

// signal sends the stop signal. The end of the process must not interrupt that.
func (r *run) signal(rec Record, s stop.State) {
	log := r.log.with(rec)
	r.c.signalled.Store(true)
	r.events.publish(rec, dockerevents.ActionKill, "signal", fmt.Sprint(int(s.Signal)))
	if err := r.runtime.Kill(r.bg.ctx, rec.RuntimeID(), int(s.Signal)); err != nil {
		log.Warn("cannot send stop signal", "signal", s.Signal.String(), "err", err)
	}
	r.resumePaused(r.bg.ctx, rec)
	log.Info("stop signal sent", "signal", s.Signal.String(), "grace", s.Grace.String())
}

// resumePaused resumes a paused container, which could neither run a command nor handle a signal.
func (s *supervisor) resumePaused(ctx context.Context, rec Record) {
	if rec.State != Paused {
		return
	}
	if err := s.runtime.Resume(ctx, rec.RuntimeID()); err != nil {
		s.log.with(rec).Warn("cannot resume paused container to stop it", "err", err)
	}
}
