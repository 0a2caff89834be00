// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/template"

	"satld/healthcheck"
	"satld/image"
	"satld/internal/fault"
	"satld/internal/loop"
	"satld/internal/platform"
	"satld/internal/reason"
	"satld/swarmspec"
)

// controller runs one task for SwarmKit's agent. It keeps only the task itself: every call
// looks at the container, so a new daemon continues where the last one stopped.
type controller struct {
	executor *taskExecutor
	id       string

	latest   atomic.Pointer[api.Task] // see Update
	applying chan struct{}            // holds a token during apply

	stopped atomic.Bool // Shutdown was called; it reports how the task ended

	closed     atomic.Bool // the agent is done with the task
	progressed loop.Signal // the task has got its container, or closed is set

	mu       sync.Mutex
	reported string    // the Status.Err that was reported last
	transfer *transfer // of the image; nil before Prepare
	leave    func()
}

// Controller returns the controller of a task. It implements exec.Executor.
func (e *taskExecutor) Controller(t *api.Task) (exec.Controller, error) {
	if t.Spec.GetContainer() == nil {
		return nil, exec.ErrRuntimeUnsupported
	}
	c := &controller{executor: e, id: e.registry.idOfTask(t.ID), applying: make(chan struct{}, 1)}
	c.latest.Store(t)
	if t.Status.State == api.TaskStateStarting || t.Status.State == api.TaskStateRunning {
		c.reported = t.Status.Err
	}
	if ctr, ok := e.registry.byID(c.id); ok {
		relabelled := e.updateLabels(ctr, t)
		e.bg.Go(func() { c.apply(e.bg.ctx, ctr, relabelled) })
	}
	return c, nil
}

func (c *controller) log() *slog.Logger { return c.executor.log.With("task_id", c.task().ID) }

// Prepare pulls the image, creates the networks, and records the container.
func (c *controller) Prepare(ctx context.Context) error {
	err := c.prepare(ctx)
	if err != nil && !errors.Is(err, exec.ErrTaskPrepared) && !reason.GettingImage.Caused(err) && ctx.Err() == nil {
		c.log().Warn("cannot prepare task", "err", err)
	}
	return interrupted(ctx, err)
}

func (c *controller) prepare(ctx context.Context) error {
	if _, ok := c.executor.registry.byID(c.id); ok {
		return exec.ErrTaskPrepared
	}
	spec, err := template.ExpandContainerSpec(c.executor.description(), c.task())
	if err != nil {
		return fmt.Errorf("expand templates of the container spec: %w", err)
	}
	rec, err := taskRecord(c.task(), spec)
	if err != nil {
		return err
	}
	c.executor.specs.setHostname(&rec)
	if err := c.executor.networkSetup.ensure(ctx, c.task().Networks); err != nil {
		return err
	}
	img, err := c.awaitImage(ctx, spec)
	if err != nil {
		if ctx.Err() == nil && !reason.GettingImage.Caused(err) {
			c.executor.reports.reportUnprepared(c.task().ID, StepImage, "The image of the task is not available: see the error of the task.")
		}
		return err
	}
	if err := rec.fillFrom(img); err != nil {
		return err
	}
	if _, err := rec.inheritHealthcheck(img); err != nil {
		return err
	}
	if rec.Mounts, err = resolveMounts(rec.Config, rec.HostConfig, nil); err != nil {
		return err
	}
	ctr := newContainer(rec)
	if err := c.executor.records.save(ctr); err != nil {
		return err
	}
	if err := c.executor.volumes.provide(ctx, ctr, ""); err != nil {
		c.executor.volumes.forget(rec)
		return errors.Join(err, removeDir(c.executor.records.dir, ctr.id))
	}
	c.executor.registry.add(ctr)
	c.progressed.Notify()
	c.executor.events.publish(rec, dockerevents.ActionCreate)
	return nil
}

// awaitImage waits for the task's image. The transfer continues between calls.
func (c *controller) awaitImage(ctx context.Context, spec *api.ContainerSpec) (image.Image, error) {
	c.mu.Lock()
	if c.transfer == nil {
		r := imageRequest{ref: spec.Image, platform: spec.Labels[platform.ImageLabel], version: fmt.Sprint(c.task().ServiceID, c.task().SpecVersion)}
		if spec.PullOptions != nil {
			r.auth = spec.PullOptions.RegistryAuth
		}
		c.transfer, c.leave = c.executor.source.join(r)
	}
	t := c.transfer
	c.mu.Unlock()
	return t.wait(ctx, time.After(transferReport))
}

func (c *controller) leaveTransfer() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.transfer != nil {
		c.leave()
	}
}

// Start starts the container, and returns when the task may be reported as RUNNING: at once
// without a probe, otherwise when a probe has passed.
func (c *controller) Start(ctx context.Context) error {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return c.removedError()
	}
	switch rec := ctr.record(); {
	case rec.State == Removing || rec.State == Dead:
		return fault.Conflict("container %s is being removed", shortID(c.id))
	case rec.State == Created && !rec.Phase.stops():
		if err := c.executor.registry.checkFormerWriters(rec); err != nil {
			c.setReported(err.Error())
			return exec.MakeTemporary(err)
		}
		if err := c.startWithFiles(ctx, ctr); err != nil {
			if ctx.Err() == nil {
				c.log().Warn("cannot start task", "err", err)
				c.executor.reports.reportFailure(ctr, stepApply)
			}
			return interrupted(ctx, fmt.Errorf("start container: %w", err))
		}
	}
	return c.awaitReady(ctx, ctr)
}

// longStartAfter is when a task that has not passed its probe yet reports that its image allows a long
// start. The agent pauses for a second after each report, and the leader waits for a minute without one.
const longStartAfter = 5 * time.Second

// awaitReady waits until a started task may be reported as RUNNING. It returns a temporary error
// if the status of the STARTING task changes: the agent reports it, and calls Start again.
func (c *controller) awaitReady(ctx context.Context, ctr *Container) error {
	ready, done := ctr.run()
	for {
		rec, changed := ctr.watch()
		var long <-chan time.Time
		if rec.State.Live() && rec.Phase == phaseStarting {
			longStart := healthcheck.LongStart(c.task(), rec.probing())
			if left := longStartAfter - time.Since(rec.Started); longStart != "" && left > 0 && left <= longStartAfter {
				longStart, long = "", time.After(left)
			}
			if text := cmp.Or(rec.Outage.explain(""), longStart); c.setReported(text) {
				return exec.MakeTemporary(errors.New(text))
			}
		}
		select {
		case <-long:
		case <-ready:
			c.setReported("") // the agent clears it
			return c.executor.backends.awaitConfirmed(ctx, ctr, done, entryTimeout)
		case <-done:
			return c.endError(ctr) // nil if it exited with 0 before it passed a probe: Wait reports that
		case <-ctr.abandoned():
			return abandonedError(ctr)
		case <-ctr.gone:
			return c.removedError()
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Wait returns when the task has ended: nil for exit code 0, otherwise an error. A task that
// was stopped for its health always returns an error.
//
// While the task is running, Wait returns a temporary error when the task is withdrawn from
// traffic or cannot get new limits, and an empty one when that is over. SwarmKit's agent reports it
// as Status.Err of the RUNNING task, and calls Wait again a second later.
func (c *controller) Wait(ctx context.Context) error {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return c.removedError()
	}
	_, done := ctr.run()
	var slow <-chan time.Time
	for {
		rec, changed := ctr.watch()
		if slow == nil && rec.Phase == phaseStopping && reason.Unhealthy.In(rec.Reason) && finite(rec.StopGrace) > 2*slowStop {
			slow = time.After(slowStop)
		}
		if text, running := c.executor.backends.withdrawal(rec); running {
			if err := c.enterTraffic(ctx, ctr, rec, done); err != nil {
				return err
			}
			if text = rec.statusErr(text); c.setReported(text) {
				return exec.MakeTemporary(errors.New(text))
			}
		}
		select {
		case <-done:
			if c.stopped.Load() {
				// The agent has abandoned this Wait. Its result would contradict the
				// shutdown.
				<-ctx.Done()
				return ctx.Err()
			}
			return c.endError(ctr)
		case <-ctr.abandoned():
			return abandonedError(ctr)
		case <-ctr.gone:
			return c.removedError()
		case <-slow:
			if text := reason.Withdrawn.String() + rec.Reason + "; stopping"; c.setReported(text) {
				return exec.MakeTemporary(errors.New(text))
			}
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// slowStop is when an unhealthy task that has not ended yet is reported as withdrawn. The agent then pauses
// for as long, so doing that at once, or with a short grace period, would delay the report of its end.
const slowStop = time.Second

// statusErr returns the Status.Err of a running task that is withdrawn for the given reason, if any.
// A canary also reports failures below the threshold, which restart the time to its promotion.
func (r Record) statusErr(withdrawal string) string {
	text := cmp.Or(withdrawal, r.limitsRefused)
	switch {
	case r.Canary == swarmspec.NoCanary || r.failingProbes == 0:
		return text
	case text == "":
		return reason.CanaryFailing.String()
	}
	return text + "; " + reason.CanaryFailing.String()
}

// enterTraffic waits until the packet filter has a canary that was promoted since the last report. The
// next report stops the old task of its slot.
func (c *controller) enterTraffic(ctx context.Context, ctr *Container, rec Record, done <-chan struct{}) error {
	c.mu.Lock()
	promoted := reason.CanaryStandby.In(c.reported) && rec.Canary != swarmspec.CanaryStandby
	c.mu.Unlock()
	if !promoted {
		return nil
	}
	c.executor.backends.update(ctx, ctr)
	return cmp.Or(c.executor.backends.awaitConfirmed(ctx, ctr, done, entryTimeout), ctx.Err())
}

// setReported records the text that is reported now, and reports whether it has changed.
func (c *controller) setReported(text string) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = text != c.reported
	c.reported = text
	return changed
}

// endError returns why an ended task failed, or nil.
func (c *controller) endError(ctr *Container) error {
	rec := ctr.record()
	switch {
	case reason.MemoryRefused.In(rec.failure()):
		return errors.New(rec.failure())
	case rec.failure() != "":
		return &exitError{code: rec.ExitCode, cause: fmt.Errorf("%w%s", errUnhealthy, trimUnhealthy(rec.failure())), outage: rec.excusedExit(), status: containerStatus(ctr)}
	case c.task().JobIteration != nil && rec.ExitCode == 0: // it may have completed before the shutdown, and must not run twice
	case rec.Error == reason.MachineRestarted.String():
		return &exitError{code: rec.ExitCode, cause: errMachineRestarted, status: containerStatus(ctr)}
	case rec.ExitCode != 0:
		var cause error
		if rec.OOMKilled {
			cause = errors.New(reason.OutOfMemory.String())
		}
		if rec.ExitCode < 0 {
			cause = errors.New(cmp.Or(rec.Error, "exit status lost"))
		}
		return &exitError{code: rec.ExitCode, cause: cause, outage: rec.excusedExit(), status: containerStatus(ctr)}
	}
	return nil
}

// Shutdown stops the task gracefully.
func (c *controller) Shutdown(ctx context.Context) error {
	c.stopped.Store(true)
	c.leaveTransfer()
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return nil
	}
	if c.executor.backends.awaitSuccessor(ctx, ctr); ctx.Err() != nil {
		return ctx.Err() // the next call waits again
	}
	return interrupted(ctx, c.executor.supervisor.halt(ctx, ctr))
}

// Terminate kills the task at once.
func (c *controller) Terminate(ctx context.Context) error {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return nil
	}
	return c.executor.supervisor.haltNow(ctx, ctr)
}

// Remove removes the container. The agent calls it only once, and cancels it when the node
// joins or leaves a cluster, so the removal continues in the background.
func (c *controller) Remove(ctx context.Context) error {
	c.leaveTransfer()
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return nil
	}
	c.executor.records.updateAsync(ctr, func(r *Record) { r.Discarded = true })
	return c.executor.bg.outlive(ctx, func() error {
		c.executor.backends.awaitSuccessor(c.executor.bg.ctx, ctr) // a node that was away has missed the order to stop
		return c.executor.supervisor.discard(ctr)
	})
}

// Close leaves the task running.
func (c *controller) Close() error {
	c.closed.Store(true)
	c.progressed.Notify()
	c.leaveTransfer()
	return nil
}

// ContainerStatus returns the status of the task's container.
func (c *controller) ContainerStatus(context.Context) (*api.ContainerStatus, error) {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return nil, nil
	}
	return containerStatus(ctr), nil
}

// PortStatus returns the ports that the task publishes on its own node only.
func (c *controller) PortStatus(context.Context) (*api.PortStatus, error) {
	status := &api.PortStatus{}
	if c.task().Endpoint != nil {
		for _, p := range c.task().Endpoint.Ports {
			if p.PublishMode == api.PublishModeHost {
				status.Ports = append(status.Ports, p)
			}
		}
	}
	return status, nil
}

func (c *controller) removedError() error {
	return fmt.Errorf("container %s of the task was removed", shortID(c.id))
}

func containerStatus(ctr *Container) *api.ContainerStatus {
	ctr.mu.Lock()
	defer ctr.mu.Unlock()
	return &api.ContainerStatus{ContainerID: ctr.id, PID: int32(ctr.pid), ExitCode: int32(ctr.rec.ExitCode)}
}
