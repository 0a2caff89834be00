// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/model/diskspace"
	"satld/internal/model/events"
	"satld/internal/util/fault"
)

// The storage knows which snapshots exist, and the record when they were taken. A change begins with a
// note in the record, except a removal, which must work on a full disk. It ends with a comparison of the
// two. The next daemon makes the same comparison.

// lockSnapshots returns a volume whose snapshots only the caller can change until unlock. Containers
// can still mount it, see exclusively.
func (s *Store) lockSnapshots(ctx context.Context, name string) (e *entry, unlock func(), err error) {
	unlock, err = s.history.LockContext(ctx, name)
	if err != nil {
		return nil, nil, err
	}
	if e, err = s.withSnapshots(ctx, name); err != nil {
		unlock()
		return nil, nil, err
	}
	return e, unlock, nil
}

// withSnapshots returns a volume if it can have snapshots.
func (s *Store) withSnapshots(ctx context.Context, name string) (*entry, error) {
	e := s.get(name)
	if e == nil {
		return nil, s.noVolume(name)
	}
	if err := e.usable(name); err != nil {
		return nil, err
	}
	if e.Storage == kindDevice {
		return nil, errdefs.ErrNotImplemented.WithMessage("volume " + name + " is stored elsewhere, and cannot have snapshots")
	}
	if e.Pending == nil {
		return e, nil
	}
	return e, s.settle(ctx, name, e, *e.Pending) // an earlier call failed
}

// exclusively calls do while no container can mount or unmount the volume.
func (s *Store) exclusively(ctx context.Context, name string, do func() error) error {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	return do()
}

// whileUsed calls do exclusively, unless that would delay containers for long: plain directories are
// copied and deleted file by file.
func (s *Store) whileUsed(ctx context.Context, name string, e *entry, do func() error) error {
	if e.Storage == kindDirectory {
		return do()
	}
	return s.exclusively(ctx, name, do)
}

// change has the storage take or use a snapshot.
func (s *Store) change(ctx context.Context, name string, e *entry, snap *Snapshot, do func(store storage) error) error {
	pending := *snap
	if err := s.rewrite(name, e, func(r *record) { r.Pending = &pending }); err != nil {
		return err
	}
	err := do(s.storage(e))
	return errors.Join(err, s.settle(context.WithoutCancel(ctx), name, e, *snap))
}

// settle ends the change of a snapshot: it removes what is incomplete, and records which snapshots
// there are.
func (s *Store) settle(ctx context.Context, name string, e *entry, changed Snapshot) error {
	exist, err := s.stored(ctx, name, e)
	if err != nil {
		return err
	}
	var list []Snapshot
	for _, snap := range e.Snapshots {
		if slices.Contains(exist, snap.Name) {
			list = append(list, snap)
		} else if snap.Name != changed.Name && !temporary(snap.Name) {
			s.log.Warn("snapshot is gone", "volume", name, "snapshot", snap.Name)
		}
	}
	for _, other := range exist {
		if _, known := s.findSnapshot(e, other); known {
			continue
		}
		if other == changed.Name {
			list = append(list, changed)
		} else if e.lost && checkSnapshotName(other) == nil || temporary(other) { // Resume deletes temporary ones
			list = append(list, Snapshot{Name: other, Created: e.Created})
		}
	}
	err = s.rewrite(name, e, func(r *record) { r.Snapshots, r.Pending = list, nil })
	if diskspace.IsFull(err) { // the next change writes the record, or the next daemon compares again
		s.log.Warn("disk full: snapshots of volume not recorded yet", "volume", name, "err", err)
		s.mu.Lock()
		defer s.mu.Unlock()
		e.Snapshots, e.Pending = list, &changed
	} else if err != nil {
		return err
	}
	e.lost = false
	return nil
}

// stored returns the snapshots that the storage has, and removes incomplete ones.
func (s *Store) stored(ctx context.Context, name string, e *entry) (exist []string, err error) {
	err = s.whileUsed(ctx, name, e, func() error {
		exist, err = s.storage(e).snapshots(ctx, s.data(name))
		return err
	})
	return exist, err
}

// rewrite changes the record of a volume, on the disk and then in memory. change is called for both.
func (s *Store) rewrite(name string, e *entry, change func(*record)) error {
	return s.changeRecord(e, change, func(_, next record) error { return writeRecord(s.path(name), next) })
}

// changeRecord applies change to a copy of the record and, once save has stored that, to the record in memory.
func (s *Store) changeRecord(e *entry, change func(*record), save func(old, next record) error) error {
	e.writing.Lock()
	defer e.writing.Unlock()
	s.mu.Lock()
	old := e.record
	s.mu.Unlock()
	next := old
	change(&next)
	if err := save(old, next); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&e.record)
	return nil
}

// findSnapshot returns a snapshot, and false if there is none with that name.
func (s *Store) findSnapshot(e *entry, name string) (Snapshot, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(e.Snapshots, func(snap Snapshot) bool { return snap.Name == name })
	if i < 0 {
		return Snapshot{}, false
	}
	return e.Snapshots[i], true
}

func noSnapshot(volume, name string) error {
	return fault.NotFound("volume %s has no snapshot %s", volume, name)
}

// checkSnapshot returns an error if a snapshot does not exist or has lost its data.
func (s *Store) checkSnapshot(ctx context.Context, name string, e *entry, snapshot string) error {
	if err := s.checkExists(ctx, name, e, snapshot); err != nil {
		return err
	}
	_, release, err := s.openSnapshot(ctx, name, e, snapshot)
	if err != nil {
		return err
	}
	return release()
}

// openSnapshot returns a directory with the data of a snapshot.
func (s *Store) openSnapshot(ctx context.Context, name string, e *entry, snapshot string) (string, func() error, error) {
	dir, release, err := s.storage(e).open(ctx, s.data(name), snapshot)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, errdefs.ErrFailedPrecondition.WithMessage("the data of snapshot " + snapshot + " of volume " + name +
			" is missing: it was deleted by another program. Remove the snapshot")
	}
	return dir, release, err
}

// mountedBy returns the containers that have a volume mounted.
func (s *Store) mountedBy(e *entry) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	users := maps.Clone(e.users)
	maps.DeleteFunc(users, func(_ string, mounted bool) bool { return !mounted })
	return slices.Sorted(maps.Keys(users))
}

// resumeSnapshots ends the changes of snapshots that an earlier daemon has begun, and removes its
// temporary ones.
func (s *Store) resumeSnapshots(ctx context.Context, name string) error {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	for _, snap := range slices.Clone(e.Snapshots) {
		if temporary(snap.Name) && !s.exported(e, snap.Name) {
			err = errors.Join(err, s.dropSnapshot(ctx, name, e, snap.Name))
		}
	}
	return err
}

func (s *Store) publishSnapshot(action dockerevents.Action, name, snapshot string) {
	if s.events != nil {
		s.events.Publish(events.Volume(action, name, map[string]string{"driver": Driver, "snapshot": snapshot}))
	}
}
