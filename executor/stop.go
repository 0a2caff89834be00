// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"fmt"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/sys/signal"

	"satld/executor/internal/record"
	"satld/executor/internal/stop"
	"satld/internal/model/condition"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// killNow kills a container at once.
var killNow = stop.Order{Signal: syscall.SIGKILL}

// plannedStop returns the container's own stop signal and grace period, and the drain time of
// its service. A container that was never in traffic, or is replaced for its health, has no
// connections to drain.
func plannedStop(r Record) stop.Order {
	o := stop.Order{Signal: r.OwnStopSignal(), Grace: r.Grace()}
	if r.TaskID != "" && r.Phase.Passed() && r.Failure() == "" {
		o.Planned, o.Drain, o.Follow = true, r.Drain, r.DrainFollows
	}
	return o
}

// recordedStop returns the order of a stop that an earlier daemon has begun.
func recordedStop(r Record) stop.Order {
	o := plannedStop(r)
	o.Signal, o.Grace = cmp.Or(syscall.Signal(r.StopSignal), o.Signal), r.StopGrace
	o.Planned = o.Planned && o.Signal != syscall.SIGKILL
	return o
}

// recordStop records a stop for the next daemon, and the reason if that is the container's health.
func recordStop(r *Record, s stop.State) {
	if !r.Enter(record.PhaseStopping, r.Failure()) {
		r.Enter(record.PhaseAborting, r.Failure())
	}
	r.StopSignal, r.StopGrace = int(s.Signal), s.Grace
	r.Progress = s.Progress
}

// remaining returns the time until by, which an earlier daemon may have recorded. It is at
// most whole, because the clock may have been set back since.
func remaining(by time.Time, whole time.Duration) time.Duration {
	return max(0, min(time.Until(by), whole))
}

// stop orders a container's goroutine to stop it, and waits until no process is left. The stop continues
// if ctx ends, also under the next daemon.
func (s *supervisor) stop(ctx context.Context, c *Container, o stop.Order) error {
	c.mu.Lock()
	if c.rec.TaskID == "" && loop.Closed(c.stuck) { // it is killed again
		c.stuck = make(chan struct{})
	}
	live, done, stuck := c.rec.State.Live(), c.done, c.stuck
	if live {
		c.orders = append(c.orders, o)
	}
	c.mu.Unlock()
	if !live {
		return nil
	}
	loop.Nudge(c.wake)
	select {
	case <-done:
		return nil
	case <-stuck:
		return errStuck(c)
	case <-ctx.Done():
		return ctx.Err()
	case <-s.bg.ctx.Done():
		return s.bg.ctx.Err()
	}
}

// halt stops a running container, and keeps any other from starting. A task that serves does so until
// all nodes know its successor.
func (s *supervisor) halt(ctx context.Context, c *Container, kill bool) error {
	if _, err := s.cancelRestart(ctx, c, true); err != nil {
		return err
	}
	created, err := s.preventStart(ctx, c)
	if rec := c.record(); created && (rec.Root != "" || len(rec.Volumes()) > 0) { // its preparation has mounted its root
		s.bg.Go(func() { s.remover.cleanUp(c, c.runtimeID()) })
	}
	if created || err != nil {
		return err
	}
	if kill {
		return s.stop(ctx, c, killNow)
	}
	rec := c.record()
	o := plannedStop(rec)
	o.Announce = s.backends.condition(rec).Traffic() == condition.Serves
	return s.stop(ctx, c, c.override.Load().apply(o, time.Now()))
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
	s.records.updateAsync(c, func(r *Record) { r.Enter(record.PhaseAborting, "") }) // the disk may be full
	return true, nil
}

// discard stops and removes the container of a task that is no longer assigned to this
// node. If the daemon ends meanwhile, the next one continues.
func (s *supervisor) discard(c *Container) error {
	err := s.halt(s.bg.ctx, c, false)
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

func errStuck(c *Container) error {
	return fmt.Errorf("container %s still running %s after SIGKILL", record.ShortID(c.id), killTimeout)
}

// abandon gives up on a stop. It fails a task that SIGKILL has not ended, for example because it waits for a dead file
// server, so that it is replaced. Its container stays supervised and out of traffic, and the
// runtime keeps trying to delete it.
func (s *supervisor) abandon(c *Container) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rec := c.rec
	again := loop.Closed(c.stuck)
	if loop.CloseOnce(c.stuck); again || rec.TaskID == "" {
		return
	}
	s.bg.Go(func() {
		s.bg.retry(s.log.with(rec), "end abandoned task", func(ctx context.Context) error { return s.runtime.Delete(ctx, rec.RuntimeID()) })
	})
}

// abandonedError returns why an abandoned task has failed.
func abandonedError(c *Container) error {
	if reason := c.record().Failure(); reason != "" {
		return fmt.Errorf("%s; %w", reason, errStuck(c))
	}
	return errStuck(c)
}
