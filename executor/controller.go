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
	"github.com/moby/swarmkit/v2/protobuf/ptypes"
	"github.com/moby/swarmkit/v2/template"

	"satld/executor/internal/record"
	"satld/executor/internal/spec"
	"satld/healthcheck"
	"satld/image"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/dockerlabel"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
	"satld/swarmspec"
)

// controller runs one task for the agent. It keeps only the task itself: every call
// looks at the container, so a new daemon continues where the last one stopped.
type controller struct {
	executor *taskExecutor
	id       string
	lost     bool // the task had a container, but a power cut has taken its record: see record.Save

	latest   atomic.Pointer[api.Task] // see Update
	applying chan struct{}            // holds a token during apply
	standby  atomic.Bool              // it was reported as a canary without traffic, and the packet filter may not have it yet

	capacity atomic.Int64 // see condition.Condition

	reported   atomic.Bool // see reportOverdue
	closed     atomic.Bool // the agent is done with the task
	progressed loop.Signal // the task has got its container, or waiting or closed is set
	waiting    atomic.Pointer[wait]
	failedPull atomic.Pointer[failedPull]

	mu       sync.Mutex
	transfer *transfer // of the image; nil before Prepare
	leave    func()
}

// wait is what keeps a task from being prepared or started.
type wait struct {
	cause  condition.Cause
	text   string
	lasted time.Duration
}

// Controller returns the controller of a task. It implements exec.Executor.
func (e *taskExecutor) Controller(t *api.Task) (exec.Controller, error) {
	if t.Spec.GetContainer() == nil {
		return nil, exec.ErrRuntimeUnsupported
	}
	c := &controller{executor: e, id: e.registry.idOfTask(t.ID), applying: make(chan struct{}, 1)}
	c.latest.Store(t)
	c.standby.Store(condition.Of(t).Holds&condition.Canary != 0)
	c.capacity.Store(int64(condition.Of(t).Capacity))
	if ctr, ok := e.registry.byID(c.id); ok {
		c.adopt(ctr)
	} else {
		c.lost = api.TaskStateReady <= t.Status.State && t.Status.State <= api.TaskStateRunning
	}
	return c, nil
}

// adopt takes over a container that another controller may have prepared, for an earlier version of the task.
func (c *controller) adopt(ctr *Container) {
	e := c.executor
	c.own(ctr)
	if !ctr.holdable() { // a client's stop may have come before the task
		e.supervisor.endHold(ctr)
	}
	relabelled := e.updateLabels(ctr, c.task())
	e.bg.Go(func() { c.apply(e.bg.ctx, ctr, relabelled) })
}

// own lets a container find its task, and the secrets and configs for a restart.
func (c *controller) own(ctr *Container) {
	ctr.mu.Lock()
	defer ctr.mu.Unlock()
	ctr.files, ctr.task = c.files, c.task
	ctr.changed.Notify()
}

func (c *controller) log() *slog.Logger { return c.executor.log.With("task_id", c.task().ID) }

// Prepare pulls the image, creates the networks, and records the container. It also checks that a successor can start.
func (c *controller) Prepare(ctx context.Context) error {
	err := c.prepare(ctx)
	if err == nil || errors.Is(err, exec.ErrTaskPrepared) { // the check may have been interrupted
		err = cmp.Or(c.preflight(ctx), err)
		c.measureCapacity(ctx)
	}
	if err != nil && !errors.Is(err, exec.ErrTaskPrepared) && ctx.Err() == nil {
		c.log().Warn("cannot prepare task", "err", err)
	}
	return interrupted(ctx, err)
}

func (c *controller) prepare(ctx context.Context) error {
	// The agent from before a change of address or role may still be at it, and would replace this one's container.
	unlock, err := c.executor.preparing.LockContext(ctx, c.id)
	if err != nil {
		return err
	}
	defer unlock()
	if ctr, ok := c.executor.registry.byID(c.id); ok {
		c.adopt(ctr)
		return exec.ErrTaskPrepared
	}
	expanded, err := template.ExpandContainerSpec(c.executor.description(), c.task())
	if err != nil {
		return fmt.Errorf("expand templates of the container spec: %w", err)
	}
	rec, err := spec.TaskRecord(c.task(), expanded)
	if err != nil {
		return err
	}
	if nameJailsByTask {
		rec.Jail = rec.TaskID
	}
	rec.TaskHostname = swarmspec.Hostname(c.task(), c.executor.description())
	if err := c.executor.networkSetup.ensure(ctx, c.task().Networks); err != nil {
		return err
	}
	img, err := c.awaitImage(ctx)
	if err != nil {
		if ctx.Err() == nil {
			c.executor.reports.reportUnprepared(c.task().ID, StepImage, imageDetail(err))
		}
		return err
	}
	if err := spec.FillFrom(&rec, img); err != nil {
		return err
	}
	if _, err := rec.InheritHealthcheck(img); err != nil {
		return err
	}
	if err := c.executor.volumes.declareKept(&rec, replica.VolumesOf(c.task())); err != nil {
		return err
	}
	if err := c.executor.specs.resolveMounts(&rec, nil); err != nil {
		return err
	}
	c.executor.specs.setHostname(&rec)
	markExternal(&rec, c.task(), expanded)
	inheritVolumes(&rec, replica.VolumesOf(c.task()))
	ctr := newContainer(rec)
	c.own(ctr)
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

// awaitImage waits for the task's image. The transfer continues between calls. After a temporary error the agent calls
// again, which begins a new one.
func (c *controller) awaitImage(ctx context.Context) (image.Image, error) {
	failed := c.failedPull.Load()
	if failed != nil && !loop.Sleep(ctx, time.Until(failed.transfer.ended.Add(pullRetry))) {
		return image.Image{}, ctx.Err()
	}
	c.mu.Lock()
	if c.transfer == nil || failed != nil && c.transfer == failed.transfer {
		c.transfer, c.leave = c.executor.source.join(imageOfTask(c.task()))
	}
	t := c.transfer
	c.mu.Unlock()
	defer c.waitFor(nil)
	for !loop.Wait(ctx, t.done, transferReport) && ctx.Err() == nil {
		if failed == nil { // each report makes the leader wait longer, which attempts that fail slowly would do for ever
			lasted := time.Since(t.begun).Round(time.Second)
			c.waitFor(&wait{condition.GettingImage, condition.TextGettingImage + lasted.String(), lasted})
		}
	}
	img, err := t.wait(ctx)
	if ctx.Err() != nil {
		return img, err
	}
	c.failedPull.Store(failureOf(t, failed))
	c.progressed.Notify()
	return img, err
}

func imageOfTask(t *api.Task) imageRequest {
	spec := t.Spec.GetContainer()
	r := imageRequest{ref: spec.Image, platform: spec.Labels[platform.ImageLabel], version: fmt.Sprint(t.ServiceID, t.SpecVersion)}
	if spec.PullOptions != nil {
		r.auth = spec.PullOptions.RegistryAuth
	}
	return r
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
		return fault.Conflict("container %s is being removed", record.ShortID(c.id))
	case rec.State == Created && !rec.Phase.Stops():
		if err := c.awaitFormerWriters(ctx, rec); err != nil {
			return err
		}
		start := func(files []jail.File) error {
			if err := c.executor.volumes.announceData(ctx, ctr); err != nil {
				return err
			}
			if err := c.executor.networkSetup.restore(ctx, c.task().Networks); err != nil {
				return err
			}
			return c.executor.supervisor.start(ctx, ctr, files)
		}
		if err := c.withFiles(ctx, start); err != nil {
			if errors.Is(err, errShuttingDown) {
				<-ctx.Done() // the leader replaces the task, or the next daemon starts it
			}
			if ctx.Err() == nil {
				c.log().Warn("cannot start task", "err", err)
				c.executor.reports.reportFailure(ctr, stepApply)
			}
			return cmp.Or(c.executor.volumes.compareBaseline(ctx, ctr), interrupted(ctx, fmt.Errorf("start container: %w", err)))
		}
	}
	if err := c.followSuspension(ctx, ctr); err != nil {
		return err
	}
	long := time.AfterFunc(longStartAfter-time.Since(ctr.record().Started), ctr.changed.Notify)
	defer long.Stop()
	return c.executor.volumes.watching(ctx, ctr, func() error { return c.await(ctx, ctr, true) })
}

// Wait returns when the task has ended: nil for exit code 0, otherwise an error. A task that
// was stopped for its health always returns an error.
func (c *controller) Wait(ctx context.Context) error {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return c.removedError()
	}
	if err := c.followSuspension(ctx, ctr); err != nil {
		return err
	}
	if c.standby.Load() && ctr.record().Canary != swarmspec.CanaryStandby { // the next report stops the old task of its slot
		c.executor.backends.update(ctx, ctr)
		if err := cmp.Or(c.executor.backends.awaitConfirmed(ctx, ctr), ctx.Err()); err != nil {
			return err
		}
		c.standby.Store(false)
		ctr.changed.Notify()
	}
	if len(ctr.record().Snapshots) > 0 && ctr.proven() { // also those of earlier updates, which have failed
		c.executor.bg.Go(func() { c.executor.volumes.dropSnapshots(ctx, ctr, updateSnapshotPrefix) })
	}
	return c.executor.volumes.watching(ctx, ctr, func() error { return c.await(ctx, ctr, false) })
}

// await waits until the task has ended and will not restart. If untilReady is set, it also returns when the task serves.
func (c *controller) await(ctx context.Context, ctr *Container, untilReady bool) error {
	for {
		ctr.mu.Lock()
		rec, changed, ready, done, stuck := ctr.rec, ctr.changed.Next(), ctr.ready, ctr.done, ctr.stuck
		ctr.mu.Unlock()
		if !untilReady || rec.State == Restarting || rec.Held {
			ready = nil
		}
		if rec.State.Up() || rec.Held {
			done = nil // its state changes first
		}
		select {
		case <-ready:
			return c.executor.backends.awaitConfirmed(ctx, ctr)
		case <-done:
			if err := c.executor.volumes.compareBaseline(ctx, ctr); err != nil {
				return err
			}
			runsOnce := traits.TaskLifetime(c.task()).IsJob()
			if rec = ctr.record(); runsOnce && !rec.Failed() && !rec.StoppedForShutdown() {
				return nil // it may have completed before the machine was shut down, and must not run twice
			}
			return rec.EndError() // if Start returns nil, Wait follows
		case <-stuck:
			return abandonedError(ctr)
		case <-ctr.gone:
			return c.removedError()
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Shutdown stops the task gracefully.
func (c *controller) Shutdown(ctx context.Context) error { return c.halt(ctx, false) }

// Terminate kills the task at once.
func (c *controller) Terminate(ctx context.Context) error { return c.halt(ctx, true) }

func (c *controller) halt(ctx context.Context, kill bool) error {
	c.leaveTransfer()
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok {
		return nil
	}
	c.reportOverdue(ctr) // the label may have arrived while the daemon was away
	ctr.change(func(r *Record) { r.Alone.Policy = nil })
	c.executor.supervisor.endHold(ctr)
	halt := func() error {
		if err := c.executor.supervisor.halt(ctx, ctr, kill); err != nil {
			return err
		}
		if err := c.executor.volumes.compareBaseline(ctx, ctr); err != nil {
			return err
		}
		c.executor.supervisor.remover.dropPristine(ctx, ctr)
		return nil
	}
	return interrupted(ctx, c.executor.volumes.watching(ctx, ctr, halt))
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
	return c.executor.bg.outlive(ctx, func() error { return c.executor.supervisor.discard(ctr) })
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
	ctr.mu.Lock()
	defer ctr.mu.Unlock()
	return &api.ContainerStatus{ContainerID: ctr.id, PID: int32(ctr.pid), ExitCode: int32(ctr.rec.ExitCode)}, nil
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
	if c.lost {
		return fmt.Errorf("container %s of the task was removed, or lost when %s", record.ShortID(c.id), condition.TextMachineRestarted)
	}
	return fmt.Errorf("container %s of the task was removed", record.ShortID(c.id))
}

// nameJailsByTask lets jexec(8) and jls(8) find a task by its ID.
var nameJailsByTask = platform.OS == "freebsd"

// longStartAfter is when a task that has not passed its probe yet says that its image allows a long start.
// Clients show that as an error.
const longStartAfter = 5 * time.Second

// Condition returns the task's condition, and its Status.Err in a state that is not final. The channel is closed
// when they may have changed.
func (c *controller) Condition(state api.TaskState) (cond condition.Condition, text string, changed <-chan struct{}) {
	changed, cond.Health = c.progressed.Next(), condition.Pending
	if c.lost {
		cond.Cause = condition.MachineRestarted
	}
	if ctr, ok := c.executor.registry.byID(c.id); ok {
		var rec Record
		rec, changed = ctr.watch()
		if cond = c.executor.backends.condition(rec); cond.Holds&condition.Canary != 0 || c.standby.Load() && state == api.TaskStateRunning {
			c.standby.Store(true)
			cond.Holds |= condition.Canary
		}
		switch {
		case state == api.TaskStateRunning, state == api.TaskStateStarting && rec.Waits():
			text = rec.StatusErr(cond)
		case state == api.TaskStateStarting && rec.State.Live() && !cond.Passed():
			if long := healthcheck.LongStart(c.task(), rec.Probing()); long != "" && time.Since(rec.Started) >= longStartAfter {
				cond.StartLimit, text = rec.Probing().StartTimeout, long
			}
			text = cmp.Or(cond.Explain(""), text)
			if c.task().ServiceAnnotations.Labels[dockerlabel.Stack] != "" { // other tasks save this write to the store
				ctr.mu.Lock()
				cond.PID = ctr.pid
				ctr.mu.Unlock()
			}
		}
	}
	if state == api.TaskStateReady {
		cond.Capacity = int(c.capacity.Load())
	}
	if f := c.failedPull.Load(); f != nil && state == api.TaskStatePreparing {
		cond.PullError = f.text
	}
	if w := c.waiting.Load(); w != nil {
		cond.Cause, cond.Waited, text = w.cause, w.lasted, w.text
	}
	return cond, text, changed
}

// waitFor records what the task waits for, or nil.
func (c *controller) waitFor(w *wait) {
	if c.waiting.Swap(w) == w {
		return
	}
	c.progressed.Notify()
	if ctr, ok := c.executor.registry.byID(c.id); ok {
		ctr.changed.Notify()
	}
}

// TaskStatus returns the status that this node would give the task, once it has started.
func (s Snapshot) TaskStatus() api.TaskStatus {
	status := api.TaskStatus{State: api.TaskStateRunning, Err: s.NotServing}
	switch c := s.Condition; {
	case c.Stop >= condition.Ended:
		status.State, status.Err, status.Timestamp = api.TaskStateFailed, s.ended, ptypes.MustTimestampProto(s.Finished)
		status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ContainerID: s.ID, ExitCode: int32(s.ExitCode)}}
		if s.ended == "" {
			status.State = api.TaskStateCompleted
		}
	case !c.Passed():
		status.State, status.Err = api.TaskStateStarting, ""
	}
	s.Condition.Put(&status)
	return status
}
