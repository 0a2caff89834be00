// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"syscall"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/moby/sys/signal"

	"satld/executor/internal/spec"
	"satld/internal/model/remedy"
	"satld/internal/util/fault"
	"satld/internal/util/keylock"
	"satld/internal/util/loop"
	"satld/jail"
	"satld/network"
)

// containerAPI implements the operations on containers that clients ask for. It finds a
// container by ID, name, alias, or unique prefix of the ID. Its errors have the types of
// containerd/errdefs.
type containerAPI struct {
	*supervisor
	files      *containerFiles
	jsonLogDir string

	pausing keylock.Locks // by ID; held while a container is frozen, or must not be
}

// List returns all containers of this node, in no particular order.
func (a *containerAPI) List() []Snapshot {
	all := a.registry.all()
	out := make([]Snapshot, 0, len(all))
	for _, c := range all {
		out = append(out, a.snapshot(c))
	}
	return out
}

// Get returns one container.
func (a *containerAPI) Get(ref string) (Snapshot, error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return Snapshot{}, err
	}
	return a.snapshot(c), nil
}

// namePattern is Docker's pattern of container names.
var namePattern = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// Create creates a container of `run` without starting it. It returns the ID and warnings.
func (a *containerAPI) Create(ctx context.Context, req CreateRequest) (string, []string, error) {
	if req.Config == nil {
		return "", nil, fault.Invalid("config cannot be empty in order to create a container")
	}
	req.HostConfig = cmp.Or(req.HostConfig, &container.HostConfig{})
	rec := Record{
		ID: newContainerID(), Name: req.Name, Image: req.Config.Image, Created: time.Now(),
		Config: req.Config, HostConfig: req.HostConfig, Endpoints: req.Endpoints,
		Host: req.HostConfig.NetworkMode.IsHost(),
	}
	if rec.Name != "" && !namePattern.MatchString(rec.Name) {
		return "", nil, fault.Invalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", rec.Name)
	}
	a.specs.setHostname(&rec)
	spec.LimitSwap(&rec.HostConfig.Resources)
	if len(rec.Endpoints) == 0 {
		rec.Endpoints = defaultEndpoints(req.HostConfig.NetworkMode)
	}
	img, err := a.images.Get(rec.Image)
	if err != nil {
		return "", nil, err
	}
	if err := spec.FillFrom(&rec, img); err != nil {
		return "", nil, err
	}
	if err := checkConfig(rec); err != nil {
		return "", nil, err
	}
	warnings, err := spec.SetHealthcheck(&rec, img)
	if err != nil {
		return "", nil, err
	}
	if err := a.specs.resolveMounts(&rec, a.mountsOf); err != nil {
		return "", nil, err
	}
	if err := a.add(ctx, newContainer(rec)); err != nil {
		return "", nil, err
	}
	return rec.ID, append(warnings, a.specs.sourceWarnings(rec)...), nil
}

// add records a new container that has no task, and creates its volumes.
func (a *containerAPI) add(ctx context.Context, c *Container) error {
	c.op <- struct{}{} // a start or removal waits until the container is recorded
	defer c.release()
	if err := a.registry.create(c); err != nil {
		return err
	}
	if err := a.records.save(c); err != nil {
		return errors.Join(err, a.undoCreate(c))
	}
	if err := a.volumes.provide(ctx, c, ""); err != nil {
		return errors.Join(err, a.undoCreate(c))
	}
	a.events.publish(c.record(), dockerevents.ActionCreate)
	return nil
}

// checkConfig returns an error for options that a start would refuse.
func checkConfig(r Record) error {
	if s := r.Config.StopSignal; s != "" {
		if _, err := signal.ParseSignal(s); err != nil {
			return fault.Invalid("stop signal: %v", err)
		}
	}
	if _, err := spec.RequestedPorts(r.Config, r.HostConfig); err != nil {
		return err
	}
	return spec.CheckLog(r)
}

// mountsOf returns the mounts of a container for --volumes-from.
func (a *containerAPI) mountsOf(ref string) ([]MountPoint, error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return nil, err
	}
	return c.record().Mounts, nil
}

// undoCreate removes a container that could not be recorded, or has no volumes.
func (a *containerAPI) undoCreate(c *Container) error {
	c.mu.Lock()
	c.rec.State = Dead
	loop.CloseOnce(c.gone)
	c.mu.Unlock()
	a.registry.remove(c)
	a.volumes.forget(c.record())
	defer c.lockFiles()()
	c.erased = true
	return removeDir(a.records.dir, c.id)
}

// Start starts a container that is not running.
func (a *containerAPI) Start(ctx context.Context, ref string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	if err := c.awaitHeldStop(ctx); err != nil {
		return err
	}
	rec := c.record()
	if rec.State == Running || rec.State == Restarting {
		return cerrdefs.ErrNotModified.WithMessage("container " + rec.Name + " is already started")
	}
	if rec.Waits() {
		start := func(ctx context.Context) error { return a.startHeld(ctx, c) }
		return a.bg.outlive(ctx, func() error { return a.bg.bounded(restartTimeout, start) })
	}
	if err := checkStartable(rec); err != nil {
		return err
	}
	err = a.supervisor.start(ctx, c, nil)
	if err != nil && rec.HostConfig.AutoRemove {
		// `run --rm` waits for the removal, even if the container never ran.
		if rmErr := a.remover.remove(context.WithoutCancel(ctx), c); rmErr != nil {
			a.log.with(rec).Warn("automatic removal failed", "err", rmErr)
		}
	}
	return err
}

// checkStartable returns an error for the container of a task that is not held: it starts only once, and its
// service replaces it. It also does if the start could not be recorded.
func checkStartable(r Record) error {
	if r.Unreadable != nil {
		return r.Unreadable
	}
	if r.OneOff {
		return fault.Conflict("container %s belongs to a one-off command, which runs only once", r.Name)
	}
	if r.TaskID == "" {
		return nil
	}
	return errReplaced(r)
}

func errReplaced(r Record) error {
	return fault.Conflict("container %s belongs to service %s, which starts its containers itself: replace them all with %s",
		r.Name, r.ServiceName, remedy.For(r.ServiceName, r.Config.Labels).Restart())
}

// Stop stops a container. grace and sig replace its own grace period and stop signal if they
// are given.
func (a *containerAPI) Stop(ctx context.Context, ref string, grace *int, sig string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	rec := c.record()
	if !rec.State.Up() {
		return cerrdefs.ErrNotModified.WithMessage("container " + rec.Name + " is already stopped")
	}
	o := plannedStop(rec)
	o.Follow = false // the caller waits, and has chosen the time limit
	if grace != nil {
		o.Grace = time.Duration(*grace) * time.Second
	}
	if sig != "" {
		if o.Signal, err = parseSignal(sig); err != nil {
			return err
		}
	}
	a.hold(c)
	// The stop continues if the client disconnects.
	return a.bg.outlive(ctx, func() error { return a.supervisor.stopForClient(a.bg.ctx, c, o) })
}

// Restart stops a container and starts it again.
func (a *containerAPI) Restart(ctx context.Context, ref string, grace *int, sig string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	if err := checkStartable(c.record()); err != nil && !c.holdable() {
		return err
	}
	c.restarting.Store(true)
	defer c.restarting.Store(false)
	if err := a.Stop(ctx, ref, grace, sig); err != nil && !cerrdefs.IsNotModified(err) {
		return err
	}
	if err := a.Start(ctx, c.id); err != nil {
		return err
	}
	a.events.publish(c.record(), dockerevents.ActionRestart)
	return nil
}

// Kill sends a signal, SIGKILL by default, to the main process.
func (a *containerAPI) Kill(ctx context.Context, ref, sig string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	rec := c.record()
	if !rec.State.Up() {
		return fault.Conflict("container %s is not running", rec.Name)
	}
	number := syscall.SIGKILL
	if sig != "" {
		if number, err = parseSignal(sig); err != nil {
			return err
		}
	}
	if waiting, err := a.supervisor.cancelRestart(ctx, c, number == syscall.SIGKILL); waiting || err != nil {
		return err
	}
	if rec.MayEnd(number) {
		a.records.updateAsync(c, func(r *Record) { r.NoteSignal(number, time.Now()) })
	}
	if number == syscall.SIGKILL {
		// The process is about to end: send it no new connections.
		c.change(func(r *Record) { r.Killed = true })
		a.backends.update(ctx, c)
	}
	if err := a.runtime.Kill(ctx, c.runtimeID(), int(number)); err != nil {
		if number == syscall.SIGKILL { // it still runs: return it to traffic
			c.change(func(r *Record) { r.Killed = false })
			a.backends.update(context.WithoutCancel(a.bg.ctx), c)
		}
		return err
	}
	a.events.publish(rec, dockerevents.ActionKill, "signal", fmt.Sprint(int(number)))
	if number != syscall.SIGKILL {
		return nil
	}
	if rec.State == Paused {
		if err := a.runtime.Resume(ctx, c.runtimeID()); err != nil {
			return err
		}
	}
	if _, done := c.run(); loop.Wait(ctx, done, time.Second) {
		return nil
	}
	return a.supervisor.stop(ctx, c, killNow)
}

// Remove removes a container, and with volumes also its anonymous volumes. With force it first
// kills a running one.
func (a *containerAPI) Remove(ctx context.Context, ref string, force, volumes bool) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	if rec := c.record(); rec.State.Up() && !force {
		return fault.Conflict("cannot remove container %q: container is %s: stop the container before removing or force remove", "/"+rec.Name, rec.State)
	}
	if volumes {
		c.change(func(r *Record) { r.RemoveVolumes = true })
	}
	for {
		if force {
			if err := a.supervisor.halt(ctx, c, true); err != nil {
				return err
			}
		}
		err := a.remover.remove(ctx, c)
		if force && c.record().State.Up() && ctx.Err() == nil {
			continue // it was started in the meantime
		}
		return err
	}
}

// Rename renames a container of `run`.
func (a *containerAPI) Rename(_ context.Context, ref, name string) error {
	c, err := a.registry.find(ref)
	if err != nil {
		return err
	}
	if !namePattern.MatchString(name) {
		return fault.Invalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	if c.record().TaskID != "" {
		return fault.Conflict("cannot rename the container of a task")
	}
	old, err := a.registry.rename(c, name)
	if err != nil {
		return err
	}
	if err := a.records.save(c); err != nil {
		return err
	}
	rec := c.record()
	a.events.publish(rec, dockerevents.ActionRename, "oldName", "/"+old)
	if rec.State.Live() {
		a.backends.update(context.WithoutCancel(a.bg.ctx), c)
	}
	return nil
}

// findLive finds a container, and returns an error if it is not running.
func (a *containerAPI) findLive(ref string) (*Container, error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return nil, err
	}
	switch rec := c.record(); {
	case rec.State == Restarting:
		return nil, fault.Conflict("Container %s is restarting, wait until the container is running", rec.ID)
	case !rec.State.Live():
		return nil, fault.Conflict("container %s is not running", rec.ID)
	}
	return c, nil
}

// Exec runs a command in a running container.
func (a *containerAPI) Exec(ctx context.Context, ref string, spec jail.ExecSpec) (jail.Process, error) {
	c, err := a.findLive(ref)
	if err != nil {
		return nil, err
	}
	if c.record().State == Paused {
		return nil, fault.Conflict("container %s is paused, unpause the container before exec", c.id)
	}
	return a.runtime.Exec(ctx, c.runtimeID(), spec)
}

// Size returns how many bytes a container has written to its root, and the size of the whole
// root.
func (a *containerAPI) Size(ctx context.Context, ref string) (rw, root int64, err error) {
	c, err := a.registry.find(ref)
	if err != nil {
		return 0, 0, err
	}
	// A container gets its root at its first start.
	if rw, err = a.images.Usage(ctx, c.id); err != nil && !cerrdefs.IsNotFound(err) {
		return 0, 0, err
	}
	img, err := a.images.Get(c.record().ImageID)
	if err != nil {
		return rw, rw, nil // the image was removed by force
	}
	return rw, rw + img.Size, nil
}

// defaultEndpoints returns the endpoints of a new container that names none.
func defaultEndpoints(mode container.NetworkMode) []Endpoint {
	switch {
	case mode.IsHost(), mode.IsContainer():
		return nil
	case mode.IsNone():
		return []Endpoint{{NetworkID: network.NoneID}}
	}
	return []Endpoint{{NetworkID: network.DefaultID}}
}
