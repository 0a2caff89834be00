// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	cerrdefs "github.com/containerd/errdefs"

	"satld/internal/util/keylock"
	"satld/jail"
	"satld/volume"
)

// volumeSnapshots takes snapshots of volumes that containers may be using.
type volumeSnapshots struct {
	store      Volumes
	runtime    jail.Runtime
	registry   *registry
	records    *recordStore
	containers *containerAPI // pauses containers
	bg         *background
	log        logger

	busy keylock.Locks // by volume; held from the commands before a snapshot to those after it
}

// SnapshotVolume takes a snapshot of a volume. It runs the commands that the volume's labels name
// before and after it, in the running containers that can write to the volume. If a command before
// it fails, there is no snapshot. Those after it always run, if necessary under the next daemon.
func (s *volumeSnapshots) SnapshotVolume(ctx context.Context, name string, snap volume.Snapshot) (volume.Snapshot, error) {
	end, err := s.begin(ctx, name)
	if err != nil {
		return volume.Snapshot{}, err
	}
	taken, err := s.store.Snapshot(ctx, name, snap, s.freezer(name))
	afterErr := end()
	if afterErr != nil && err == nil {
		afterErr = fmt.Errorf("snapshot %s of volume %s was taken, but %w", taken.Name, name, afterErr)
	}
	return taken, errors.Join(err, afterErr)
}

// CloneVolume creates a volume with the data of a snapshot, or with the present data if snapshot is
// "". That needs the same commands as a snapshot.
func (s *volumeSnapshots) CloneVolume(ctx context.Context, name, snapshot string, to volume.Spec) (volume.Volume, error) {
	end := func() error { return nil }
	if snapshot == "" {
		var err error
		if end, err = s.begin(ctx, name); err != nil {
			return volume.Volume{}, err
		}
	}
	v, err := s.store.Clone(ctx, name, snapshot, to, s.freezer(name))
	afterErr := end()
	if afterErr != nil && err == nil {
		afterErr = fmt.Errorf("volume %s was created, but %w", v.Name, afterErr)
	}
	return v, errors.Join(err, afterErr)
}

// ExportVolume writes the data of a snapshot as a tar archive, or the present data if snapshot is "".
// That needs the same commands as a snapshot.
func (s *volumeSnapshots) ExportVolume(ctx context.Context, name, snapshot string, w io.Writer) error {
	if snapshot != "" {
		return s.store.Export(ctx, name, snapshot, w, nil)
	}
	end, err := s.begin(ctx, name)
	if err != nil {
		return err
	}
	finish := sync.OnceFunc(func() {
		if err := end(); err != nil {
			s.log.Error("export may have left containers locked", "volume", name, "err", err)
		}
	})
	defer finish()
	// What the store writes comes from a snapshot that it has taken.
	return s.store.Export(ctx, name, "", writerFunc(func(p []byte) (int, error) {
		finish()
		return w.Write(p)
	}), s.freezer(name))
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// begin runs the commands before a snapshot. end, which must be called once, runs those after it. If
// begin fails, it has done that.
func (s *volumeSnapshots) begin(ctx context.Context, name string) (end func() error, err error) {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return nil, err
	}
	v, err := s.store.Get(name)
	if err != nil {
		unlock()
		return nil, err
	}
	var begun []*Container
	end = func() (err error) {
		defer unlock()
		for _, c := range begun {
			err = errors.Join(err, s.runAfter(ctx, c, v))
		}
		return err
	}
	if v.Labels[volume.LabelBefore] == "" && v.Labels[volume.LabelAfter] == "" {
		return end, nil
	}
	for _, c := range s.writers(name) {
		if c.record().OneOff {
			continue // the commands address the service's server, which does not run here
		}
		begun = append(begun, c)
		err := s.records.update(c, func(r *Record) { r.SnapshotOf = append(slices.Clone(r.SnapshotOf), name) })
		if err == nil {
			err = s.runHook(ctx, c, v, volume.LabelBefore)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("no snapshot taken of volume %s: %w", name, err), end())
		}
	}
	return end, nil
}

// runAfter runs the command after a snapshot, also if the client has disconnected. If this daemon
// stops, the next one does that.
func (s *volumeSnapshots) runAfter(ctx context.Context, c *Container, v volume.Volume) error {
	ctx, cancel := endsWith(context.WithoutCancel(ctx), s.bg.ctx.Done())
	defer cancel()
	err := s.runHook(ctx, c, v, volume.LabelAfter)
	if s.bg.ctx.Err() != nil {
		return errDaemonStopping
	}
	return errors.Join(err, s.records.update(c, func(r *Record) {
		r.SnapshotOf = slices.DeleteFunc(slices.Clone(r.SnapshotOf), func(name string) bool { return name == v.Name })
	}))
}

// resume runs the commands after the snapshots that an earlier daemon was taking.
func (s *volumeSnapshots) resume(c *Container) {
	for _, name := range c.record().SnapshotOf {
		v, err := s.store.Get(name)
		if err == nil {
			err = s.runAfter(context.Background(), c, v)
		}
		if err != nil {
			s.log.with(c.record()).Error("cannot finish an interrupted snapshot", "volume", name, "err", err)
		}
	}
}

// runHook runs the command in a label of a volume in a container, unless that has ended.
func (s *volumeSnapshots) runHook(ctx context.Context, c *Container, v volume.Volume, label string) error {
	command := v.Labels[label]
	limit, err := volume.HookTimeout(v.Labels)
	if command == "" || err != nil {
		return err
	}
	unlock, err := s.containers.pausing.LockContext(ctx, c.id)
	if err != nil {
		return err
	}
	defer unlock()
	if !c.record().State.Live() {
		return nil
	}
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not finished after %v (see label %s)", limit, volume.LabelTimeout))
	defer cancel()
	if _, err = runInside(limited, s.runtime, c.runtimeID(), []string{"/bin/sh", "-c", command}); err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return cerrdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("the command of label %s failed in container %s: %v", label, c.record().Name, err))
}

// freezer returns the volume.Freeze that pauses the running containers that can write to a
// volume. They do not become unhealthy meanwhile.
func (s *volumeSnapshots) freezer(name string) volume.Freeze {
	return func(ctx context.Context) (func(), error) {
		var paused []func()
		resume := func() {
			for _, r := range paused {
				r()
			}
		}
		for _, c := range s.writers(name) {
			r, err := s.containers.freeze(ctx, c)
			if err != nil {
				resume()
				return nil, fmt.Errorf("pause container %s: %w", c.record().Name, err)
			}
			paused = append(paused, r)
		}
		return resume, nil
	}
}

// writers returns the running containers that can write to a volume, in the order in which they
// must be locked. A container that a client has paused does not write.
func (s *volumeSnapshots) writers(name string) []*Container {
	writers := slices.DeleteFunc(s.registry.all(), func(c *Container) bool {
		rec := c.record()
		writes := slices.ContainsFunc(rec.Volumes(), func(m MountPoint) bool { return m.Name == name && m.RW })
		return !writes || rec.State != Running && !rec.Frozen
	})
	slices.SortFunc(writers, func(a, b *Container) int { return cmp.Compare(a.id, b.id) })
	return writers
}
