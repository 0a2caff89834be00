// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"math"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/sys/signal"

	"satld/internal/fault"
	"satld/internal/loop"
)

// stopOptions says how to stop a container.
type stopOptions struct {
	signal syscall.Signal
	grace  time.Duration // from the stop command, or else the signal, to SIGKILL; negative: never killed
	// planned means that the container is a task that serves its clients until they are sent
	// elsewhere: see supervisor.leave.
	planned bool
	drain   time.Duration // from the withdrawal to the hand-over, at least
	follow  bool          // the drain lasts while clients use the task
}

// killNow kills a container at once.
var killNow = stopOptions{signal: syscall.SIGKILL}

func (o stopOptions) withoutDrain() stopOptions {
	o.planned, o.drain, o.follow = false, 0, false
	return o
}

// plannedStop returns the container's own stop signal and grace period, and the drain time of
// its service. A container that was never in traffic, or is replaced for its health, has no
// connections to drain.
func (r Record) plannedStop() stopOptions {
	o := stopOptions{signal: r.stopSignal(), grace: r.grace()}
	if r.TaskID != "" && r.Phase.passed() && r.failure() == "" {
		o.planned, o.drain, o.follow = true, r.Drain, r.DrainFollows
	}
	return o
}

// recordedStop returns what remains of a stop, which an earlier daemon may have begun.
func (r Record) recordedStop() stopOptions {
	o := r.plannedStop()
	if !r.Phase.stops() {
		return o
	}
	if r.StopSignal != 0 {
		o.signal = syscall.Signal(r.StopSignal)
	}
	if o.signal == syscall.SIGKILL {
		o = o.withoutDrain()
	}
	o.grace = r.StopGrace
	if !r.StopBy.IsZero() {
		o.grace = remaining(r.StopBy, finite(r.StopGrace))
	}
	return o
}

// beginStop records that the container is being stopped, and the reason if that is its health.
// During a stop only a kill changes the options: a later stop never prolongs an earlier one.
func (r *Record) beginStop(o stopOptions, reason string) {
	if r.Phase.stops() && o.signal != syscall.SIGKILL {
		return
	}
	if reason == "" {
		reason = r.failure()
	}
	if r.Phase == phaseStarting {
		r.enter(phaseAborting, reason)
	} else {
		r.enter(phaseStopping, reason)
	}
	r.StopSignal, r.StopGrace, r.StopBy = int(o.signal), o.grace, time.Time{}
	r.HandedOver = r.HandedOver || !o.planned
}

// stop withdraws a container from traffic, drains it, runs its stop command, sends its stop signal,
// and kills it after the grace period. It returns when no process is left. A repeated call, also
// by a later daemon, continues where the last one stopped.
func (s *supervisor) stop(ctx context.Context, c *Container, o stopOptions) error {
	rec := c.record()
	if !rec.State.Live() {
		return nil
	}
	_, done := c.run()
	log := s.log.with(rec)
	s.records.updateAsync(c, func(r *Record) { r.beginStop(o, "") })
	s.backends.update(ctx, c)
	s.probes.stop(c)
	if ended, err := s.leave(ctx, c, o, done); ended || err != nil {
		return err
	}
	// The stop must be on disk before the signal is sent. Otherwise the next daemon could take
	// an unhealthy task that exits with 0 for a completed one. Waiting here delays no report,
	// because the exit status is written to the same disk.
	if ended, err := s.records.awaitSaved(ctx, c, done); ended || err != nil {
		return err
	}
	grace := s.awaitStopCommand(ctx, c, o, done)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if !loop.Closed(done) {
		grace = s.sendStopSignal(ctx, c, o.signal, grace)
	}
	if !loop.Wait(ctx, done, grace) {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if c.beginKill() {
			log.Info("grace period over: killing container", "grace", o.grace.String())
		}
		if err := s.kill(ctx, c, done); err != nil {
			return err
		}
	}
	s.events.publish(rec, dockerevents.ActionStop)
	return nil
}

// sendStopSignal sends the stop signal, unless this stop has already sent it, and returns how
// long to wait for the container's end.
func (s *supervisor) sendStopSignal(ctx context.Context, c *Container, sig syscall.Signal, grace time.Duration) time.Duration {
	c.mu.Lock()
	rec := c.rec
	sent := c.signalled == sig || !rec.StopBy.IsZero() && syscall.Signal(rec.StopSignal) == sig
	c.signalled = sig
	c.mu.Unlock()
	if !rec.StopBy.IsZero() {
		grace = remaining(rec.StopBy, finite(grace))
	}
	if sent {
		return grace
	}
	log := s.log.with(rec)
	if err := s.runtime.Kill(ctx, rec.runtimeID(), int(sig)); err != nil {
		log.Warn("cannot send stop signal", "signal", sig.String(), "err", err)
	}
	s.resumePaused(ctx, rec)
	log.Info("stop signal sent", "signal", sig.String(), "grace", grace.String())
	s.events.publish(rec, dockerevents.ActionKill, "signal", fmt.Sprint(int(sig)))
	if grace >= 0 {
		by := time.Now().Add(grace)
		s.records.updateAsync(c, func(r *Record) { r.StopBy = by })
	}
	return grace
}

// resumePaused resumes a paused container, which could neither run a command nor handle a signal.
func (s *supervisor) resumePaused(ctx context.Context, rec Record) {
	if rec.State != Paused {
		return
	}
	if err := s.runtime.Resume(ctx, rec.runtimeID()); err != nil {
		s.log.with(rec).Warn("cannot resume paused container to stop it", "err", err)
	}
}

// beginKill records that the container is being killed, and reports whether that is new.
func (c *Container) beginKill() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := c.signalled != syscall.SIGKILL
	c.signalled = syscall.SIGKILL
	return first
}

// remaining returns the time until by, which an earlier daemon may have recorded. It is at
// most whole, because the clock may have been set back since.
func remaining(by time.Time, whole time.Duration) time.Duration {
	return max(0, min(time.Until(by), whole))
}

// finite returns a grace period, or the longest possible one if it has no end.
func finite(grace time.Duration) time.Duration {
	if grace < 0 {
		return math.MaxInt64
	}
	return grace
}

// resumeStop performs the stop that the container's record describes.
func (s *supervisor) resumeStop(c *Container) {
	rec := c.record()
	if err := s.stop(s.bg.ctx, c, rec.recordedStop()); err != nil && s.bg.ctx.Err() == nil {
		s.log.with(rec).Error("cannot stop container", "err", err)
	}
}

// kill sends SIGKILL until the container has ended, for at most killTimeout.
func (s *supervisor) kill(ctx context.Context, c *Container, done <-chan struct{}) error {
	deadline := time.Now().Add(killTimeout)
	for {
		err := s.runtime.Kill(ctx, c.runtimeID(), int(syscall.SIGKILL))
		if loop.Wait(ctx, done, time.Second) {
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if time.Now().After(deadline) {
			s.abandon(c)
			return errors.Join(errStuck(c), err)
		}
	}
}

// halt stops a running container, and keeps a created one from starting.
func (s *supervisor) halt(ctx context.Context, c *Container) error {
	if created, err := s.preventStart(ctx, c); created || err != nil {
		return err
	}
	return s.stop(ctx, c, c.record().plannedStop())
}

// haltNow is like halt, but kills the container.
func (s *supervisor) haltNow(ctx context.Context, c *Container) error {
	if created, err := s.preventStart(ctx, c); created || err != nil {
		return err
	}
	return s.stop(ctx, c, killNow)
}

// preventStart keeps a created container from starting. created is false if it has started
// before.
func (s *supervisor) preventStart(ctx context.Context, c *Container) (created bool, err error) {
	if err := c.acquire(ctx); err != nil { // wait for a start in progress
		return false, err
	}
	c.release()
	if c.record().State != Created {
		return false, nil
	}
	s.records.updateAsync(c, func(r *Record) { r.enter(phaseAborting, "") }) // the disk may be full
	return true, nil
}

// discard stops and removes the container of a task that is no longer assigned to this
// node. If the daemon ends meanwhile, the next one continues.
func (s *supervisor) discard(c *Container) error {
	err := s.halt(s.bg.ctx, c)
	if err == nil {
		err = s.remover.remove(s.bg.ctx, c)
	}
	if err == nil || cerrdefs.IsNotFound(err) {
		return nil
	}
	return err
}

// resumeDiscard continues a discard that an earlier daemon began.
func (s *supervisor) resumeDiscard(c *Container) {
	if err := s.discard(c); err != nil && s.bg.ctx.Err() == nil {
		s.log.with(c.record()).Error("cannot remove container of removed task", "err", err)
	}
}

// parseSignal parses the name or number of a signal.
func parseSignal(text string) (syscall.Signal, error) {
	sig, err := signal.ParseSignal(text)
	if err != nil {
		return 0, fault.Invalid("%v", err)
	}
	if !signal.ValidSignalForPlatform(sig) {
		return 0, fault.Invalid("signal %d does not exist on this system", int(sig))
	}
	return sig, nil
}
