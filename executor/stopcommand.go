// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"syscall"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/healthcheck"
	"satld/internal/fault"
	"satld/internal/loop"
)

// LabelStopCommand is the container label with a command that runs in the container before its stop
// signal: a shell line, or a JSON array. Rules: docs/health.md, "Stopping".
const LabelStopCommand = "satl.stop.command"

const (
	// StopCommandOverrun is how much longer than its grace period a stop with a stop command can take.
	StopCommandOverrun = dyingTime + signalReserve
	// signalReserve is what the stop signal gets if the stop command has left less of the grace period.
	signalReserve = 2 * time.Second
	// endlessCommand limits a stop command if the grace period has no end.
	endlessCommand = 10 * time.Minute
	// dyingTime is how long the stop signal waits for the processes of a killed stop command to end.
	dyingTime = time.Second
	// teardownTime is how long after the death of a stop command the end of its container counts as the cause.
	teardownTime = time.Second

	actionStopCommand dockerevents.Action = "stop_command"
)

// StopCommand returns the arguments of a container's stop command, or nil if it has none.
func StopCommand(c *container.Config) (argv []string, err error) {
	line, set := c.Labels[LabelStopCommand]
	if !set {
		return nil, nil
	}
	argv, problem := healthcheck.ParseCommand(line)
	switch {
	case problem != "":
		return nil, fault.Invalid("label %s %s", LabelStopCommand, problem)
	case c.StopTimeout != nil && *c.StopTimeout == 0:
		return nil, fault.Invalid("label %s contradicts a stop grace period of 0 (--stop-grace-period, --stop-timeout): the command runs within that time", LabelStopCommand)
	}
	return argv, nil
}

// StopTimeout returns a task's grace period as its container has it: in seconds, or -1 if it never ends.
func StopTimeout(grace time.Duration) *int {
	seconds := -1
	if grace >= 0 {
		seconds = int(grace.Round(time.Second) / time.Second)
	}
	return &seconds
}

// awaitStopCommand starts the container's stop command, unless this stop has done that, and waits for its
// end. It returns the grace period that is left for the stop signal.
func (s *supervisor) awaitStopCommand(ctx context.Context, c *Container, o stopOptions, done <-chan struct{}) (grace time.Duration) {
	rec, now := c.record(), time.Now()
	argv, err := StopCommand(rec.Config)
	if err != nil { // admitted by a release that does not know the label
		s.log.with(rec).Warn("stop command skipped", "err", err)
	}
	if argv == nil || o.signal == syscall.SIGKILL || o.grace == 0 || rec.StopGrace == 0 {
		return o.grace
	}
	c.mu.Lock()
	signalled, first := c.signalled != 0 || !c.rec.StopBy.IsZero(), c.rec.CommandAt.IsZero()
	if first && !signalled {
		c.rec.CommandAt, c.commandEnded = now, make(chan struct{})
	}
	rec, ended := c.rec, c.commandEnded
	c.mu.Unlock()
	if signalled {
		return o.grace
	}
	left := min(finite(o.grace), finite(rec.StopGrace)-max(0, now.Sub(rec.CommandAt)))
	endless := o.grace < 0 && rec.StopGrace < 0
	if endless {
		left = endlessCommand
	}
	if first { // in the background, because the agent cancels and repeats its calls
		s.records.saveAsync(c)
		s.bg.Go(func() {
			defer close(ended)
			s.runStopCommand(c, argv, left, done)
		})
	}
	if ended != nil {
		patience := max(0, left)
		if first || left < finite(o.grace) { // else this stop is more urgent than the command's, and does not kill it
			patience += dyingTime
		}
		loop.Wait(ctx, ended, patience)
	} else {
		s.log.with(rec).Warn("stop command not repeated: an earlier daemon began it, and may have cut it short")
	}
	if endless {
		return o.grace
	}
	return max(left-time.Since(now), min(signalReserve, finite(o.grace), finite(rec.StopGrace)))
}

// runStopCommand runs a stop command for at most limit, and reports its outcome.
func (s *supervisor) runStopCommand(c *Container, argv []string, limit time.Duration, done <-chan struct{}) {
	run, cancel := endsWith(s.bg.ctx, done)
	defer cancel()
	ctx, cancel := context.WithTimeoutCause(run, limit, fmt.Errorf("not finished after %v", limit))
	defer cancel()
	// The next daemon must know that the command has begun.
	if ended, _ := s.records.awaitSaved(ctx, c, done); ended || run.Err() != nil {
		return
	}
	rec, begun := c.record(), time.Now()
	s.resumePaused(ctx, rec)
	code, err := runInside(ctx, s.runtime, rec.runtimeID(), argv)
	log := s.log.with(rec).With("took", time.Since(begun).String())
	attributes := []string{"exitCode", strconv.Itoa(code)}
	killed := (code < 0 || code == 128+int(syscall.SIGKILL)) && !errors.Is(ctx.Err(), context.DeadlineExceeded)
	switch {
	case s.bg.ctx.Err() != nil:
		return
	case err == nil:
		log.Info("stop command finished")
	case killed && loop.Wait(s.bg.ctx, done, teardownTime): // it may be meant to end the container
		log.Info("stop command ended with its container")
	default:
		log.Warn("stop command failed", "err", err)
		attributes = append(attributes, "error", err.Error())
	}
	s.events.publish(rec, actionStopCommand, attributes...)
}
