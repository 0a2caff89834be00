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

	"satld/executor/internal/stop"
	"satld/healthcheck"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
)

// LabelStopCommand is the container label with a command that runs in the container before its stop
// signal: a shell line, or a JSON array. Rules: docs/reference/health/stopping.md.
const LabelStopCommand = "satl.stop.command"

const (
	// StopCommandOverrun is how much longer than its grace period a stop with a stop command can take.
	StopCommandOverrun = stop.DyingTime + stop.SignalReserve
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

// runStopCommand runs the stop command for at most limit, and reports its outcome.
func (r *run) runStopCommand(limit time.Duration) {
	defer close(r.commandEnded)
	ctx, cancel := context.WithTimeoutCause(r.ctx, limit, fmt.Errorf("not finished after %v", limit))
	defer cancel()
	if r.records.awaitSaved(ctx, r.c); r.ctx.Err() != nil { // the next daemon must know that the command has begun
		return
	}
	rec, begun := r.c.record(), time.Now()
	argv, _ := StopCommand(rec.Config) // stopTarget has checked it
	r.resumePaused(ctx, rec)
	code, err := runInside(ctx, r.runtime, rec.RuntimeID(), argv)
	log := r.log.with(rec).With("took", time.Since(begun).String())
	attributes := []string{"exitCode", strconv.Itoa(code)}
	killed := (code < 0 || code == 128+int(syscall.SIGKILL)) && !errors.Is(ctx.Err(), context.DeadlineExceeded)
	switch {
	case r.bg.ctx.Err() != nil:
		return
	case err == nil:
		log.Info("stop command finished")
	case killed && loop.Wait(r.bg.ctx, r.done, teardownTime): // it may be meant to end the container
		log.Info("stop command ended with its container")
	default:
		log.Warn("stop command failed", "err", err)
		attributes = append(attributes, "error", err.Error())
	}
	r.events.publish(rec, actionStopCommand, attributes...)
}
