// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/mount"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor/internal/preflight"
	"satld/executor/internal/spec"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/jail"
)

// preflight returns an error if a successor could not start, because the leader stops the old task when this one
// reports READY. It takes no port, address or device, and writes to no data: the old task still has these.
func (c *controller) preflight(ctx context.Context) error {
	ctr, ok := c.executor.registry.byID(c.id)
	if !ok || !c.maySucceedLiveTask() {
		return nil
	}
	err := c.withFiles(ctx, func(files []jail.File) error { return c.executor.checkCreated(ctx, ctr, files) })
	if err != nil && ctx.Err() == nil {
		c.executor.reports.reportFailure(ctr, stepApply)
	}
	return err
}

// maySucceedLiveTask reports whether another task may be stopped for this one. What other tasks lack may yet
// appear while they wait, such as a program that a job installs, or a disk that is mounted late.
func (c *controller) maySucceedLiveTask() bool {
	t := c.task()
	if t.DesiredState != api.TaskStateReady || traits.TaskLifetime(t).IsJob() {
		return false
	}
	state := taskstate.Of(t)
	if len(state.Awaits) > 0 {
		return false
	}
	return state.Restart.DueAt.IsZero() || !c.followsOwnRun()
}

// followsOwnRun reports whether the slot's last task on this node had the same spec, and has run and ended.
func (c *controller) followsOwnRun() bool {
	t := c.task()
	var earlier []*Container
	for _, other := range c.executor.registry.all() {
		if rec := other.record(); rec.ServiceID == t.ServiceID && rec.Slot == t.Slot && rec.ID != c.id {
			earlier = append(earlier, other)
		}
	}
	if len(earlier) == 0 {
		return false
	}
	last := newest(earlier)
	its := last.assignment()
	return its != nil && last.record().State == Exited && reflect.DeepEqual(its.Spec, t.Spec)
}

// checkCreated checks a container that has not started, and records a failure like that of a start.
func (s *supervisor) checkCreated(ctx context.Context, c *Container, files []jail.File) error {
	if err := c.acquire(ctx); err != nil {
		return err
	}
	defer c.release()
	if c.record().State != Created {
		return nil
	}
	err := s.checkStart(ctx, c, files)
	if err != nil && ctx.Err() == nil {
		return errors.Join(err, s.undoStart(c, err))
	}
	return err
}

// checkStart follows the steps of tryStart. The root stays mounted for the start.
func (s *supervisor) checkStart(ctx context.Context, c *Container, files []jail.File) (err error) {
	root, err := s.mountRoot(ctx, c)
	if err != nil {
		return err
	}
	if err := s.volumes.provide(ctx, c, root); err != nil {
		return err
	}
	rec := c.record()
	var releases []func() error
	defer func() {
		for _, release := range slices.Backward(releases) {
			err = errors.Join(err, release())
		}
	}()
	rec.Mounts = slices.Clone(rec.Mounts)
	for i, m := range rec.Mounts {
		if err := checkData(ctx, c, m); err != nil {
			return err
		}
		if m.Type != mount.TypeVolume {
			continue
		}
		if err := s.checkNewFiles(ctx, rec, m); err != nil {
			return err
		}
		source, release, err := s.volumes.peek(ctx, c.id, m)
		if err != nil {
			return err
		}
		rec.Mounts[i].Source, releases = source, append(releases, release)
	}
	if err := s.networks.CheckPlaces(ctx, rec.Places()); err != nil {
		return err
	}
	planned, err := s.plannedSpec(rec, files)
	if err != nil {
		return err
	}
	if err := s.runtime.Check(ctx, planned); err != nil {
		return err
	}
	defect, err := preflight.Check(planned)
	if defect == nil {
		return err
	}
	c.change(func(r *Record) { r.Defect = defect })
	cause, _ := defect.Explain() // the diagnosis adds the remedy
	return errors.New(cause)
}

// plannedSpec returns the container's spec for the runtime, without what depends on its addresses.
func (s *supervisor) plannedSpec(rec Record, files []jail.File) (planned jail.Spec, err error) {
	planned = spec.Jail(rec, rec.Root, "")
	planned.Mounts, planned.Files = spec.Mounts(rec), files
	if err := spec.SetLog(&planned, rec, s.specs.hostname); err != nil {
		return planned, err
	}
	if planned.Sharing, err = s.registry.sharing(rec.HostConfig); err != nil {
		return planned, err
	}
	return s.specs.socket.Share(planned)
}

// peek mounts a volume until release, without events. It returns the source "" for a disk, which another
// node may have mounted.
func (v *containerVolumes) peek(ctx context.Context, id string, m MountPoint) (source string, release func() error, err error) {
	vol, err := v.store.Get(m.Name)
	if err != nil {
		return "", nil, err
	}
	if strings.HasPrefix(vol.Options["device"], "/dev/") {
		return "", func() error { return nil }, nil
	}
	if source, err = v.store.Mount(ctx, m.Name, id); err != nil {
		return "", nil, err
	}
	unmount := func() error {
		_, err := v.store.Unmount(context.WithoutCancel(ctx), m.Name, id)
		return err
	}
	o := m.Spec.VolumeOptions
	if o == nil || o.Subpath == "" {
		return source, unmount, nil
	}
	source, releaseSubpath, err := v.store.Subpath(m.Name, o.Subpath)
	if err != nil {
		return "", nil, errors.Join(err, unmount())
	}
	return source, func() error { return errors.Join(releaseSubpath(), unmount()) }, nil
}
