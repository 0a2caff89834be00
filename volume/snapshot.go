// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/go-units"
	"golang.org/x/sys/unix"

	"satld/internal/host/zfs"
	"satld/internal/util/fault"
)

// Snapshot is the state of a volume's data at an earlier moment.
type Snapshot struct {
	Name     string
	Created  time.Time
	Schedule string `json:",omitempty"` // the part of the schedule that it belongs to, such as "hourly"; "" if it was requested
}

// Events of volumes that Docker does not have. Their attribute "snapshot" is the name.
const (
	ActionSnapshot dockerevents.Action = "snapshot"
	ActionRollback dockerevents.Action = "rollback"
)

// temporaryPrefix begins the names of snapshots that users do not see.
const temporaryPrefix = "."

func temporary(name string) bool { return strings.HasPrefix(name, temporaryPrefix) }

func checkSnapshotName(name string) error {
	if !namePattern.MatchString(name) || len(name) > maxName {
		return fault.Invalid("invalid name %q for a snapshot: use at least two letters, digits, \"_\", \".\" and \"-\", beginning with a letter or digit", name)
	}
	return nil
}

// Snapshots returns the snapshots that satld has taken of a volume, oldest first.
func (s *Store) Snapshots(name string) ([]Snapshot, error) {
	e := s.get(name)
	if e == nil {
		return nil, s.noVolume(name)
	}
	return s.recorded(e), nil
}

func (s *Store) recorded(e *entry) []Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(e.Snapshots), func(snap Snapshot) bool { return temporary(snap.Name) })
	slices.SortStableFunc(list, func(a, b Snapshot) int { return a.Created.Compare(b.Created) })
	return list
}

// Snapshot takes a snapshot of a volume, which containers may be using. An empty snap.Name is a
// name made of the time. freeze is called if the storage cannot take it at one moment otherwise.
func (s *Store) Snapshot(ctx context.Context, name string, snap Snapshot, freeze Freeze) (Snapshot, error) {
	if snap.Name != "" {
		if err := checkSnapshotName(snap.Name); err != nil {
			return Snapshot{}, err
		}
	}
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return Snapshot{}, err
	}
	defer unlock()
	if snap, err = s.take(ctx, name, e, snap, freeze); err != nil {
		return Snapshot{}, fmt.Errorf("take a snapshot of volume %s: %w", name, err)
	}
	s.publishSnapshot(ActionSnapshot, name, snap.Name)
	return snap, nil
}

// take takes a snapshot. The caller holds the lock of lockSnapshots, as for the functions below.
func (s *Store) take(ctx context.Context, name string, e *entry, snap Snapshot, freeze Freeze) (Snapshot, error) {
	snap.Created = time.Now()
	if snap.Name == "" {
		snap.Name = snap.Created.UTC().Format("2006-01-02T150405.000Z")
	}
	if _, ok := s.findSnapshot(e, snap.Name); ok {
		return snap, fault.Conflict("there is a snapshot %s already", snap.Name)
	}
	if exist, err := s.stored(ctx, name, e); err != nil {
		return snap, err
	} else if slices.Contains(exist, snap.Name) { // the storage would keep that one
		return snap, fault.Conflict("there is a snapshot %s that satld has not taken: choose another name", snap.Name)
	}
	err := s.change(ctx, name, e, &snap, func(store storage) error {
		return s.whileUsed(ctx, name, e, func() error {
			return store.snapshot(ctx, s.data(name), snap.Name, func(ctx context.Context) (func(), error) {
				resume, err := s.pause(ctx, name, freeze)
				snap.Created = time.Now()
				return resume, err
			})
		})
	})
	return snap, err
}

// pause stops the processes that use a volume, and keeps containers from mounting it.
func (s *Store) pause(ctx context.Context, name string, freeze Freeze) (func(), error) {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil || freeze == nil {
		return unlock, err
	}
	resume, err := freeze(ctx)
	if err != nil {
		unlock()
		return nil, fmt.Errorf("pause the containers: %w", err)
	}
	return func() { resume(); unlock() }, nil
}

// RemoveSnapshot deletes a snapshot.
func (s *Store) RemoveSnapshot(ctx context.Context, name, snapshot string) error {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.checkExists(ctx, name, e, snapshot); err != nil {
		return err
	}
	if err := s.dropSnapshot(ctx, name, e, snapshot); err != nil {
		return fmt.Errorf("remove snapshot %s of volume %s: %w", snapshot, name, err)
	}
	return nil
}

func (s *Store) dropSnapshot(ctx context.Context, name string, e *entry, snapshot string) error {
	if s.exported(e, snapshot) {
		return fault.Conflict("it is being exported")
	}
	recorded, _ := s.findSnapshot(e, snapshot) // a foreign one stays out of the record
	err := s.whileUsed(ctx, name, e, func() error { return s.storage(e).removeSnapshot(ctx, s.data(name), snapshot) })
	if zfs.IsHeld(err) && temporary(snapshot) { // the copy or move that has needed it goes on
		s.log.Warn("temporary snapshot stays until satld restarts", "volume", name, "err", err)
		err = nil
	}
	return errors.Join(err, s.settle(context.WithoutCancel(ctx), name, e, recorded))
}

// startSpace is how much of the disk must be free, so that containers can start.
const startSpace = 16 << 20

// PrepareRollback makes the next Rollback to a snapshot quick. If the storage must copy the data, it does
// that now, while containers use the volume. release deletes what is no longer needed, such as the replaced
// data, which takes long, too: call it when the containers run again. On a full disk they could not start
// again, so PrepareRollback fails.
func (s *Store) PrepareRollback(ctx context.Context, name, snapshot string) (release func(), err error) {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := s.checkSnapshot(ctx, name, e, snapshot); err != nil {
		return nil, err
	}
	if free, err := freeSpace(s.dir); err != nil {
		return nil, err
	} else if free < startSpace {
		return nil, fmt.Errorf("its containers could not start again, because only %s are free: free some space, or stop them yourself: %w",
			units.BytesSize(float64(free)), unix.ENOSPC)
	}
	d, ok := s.storage(e).(directories)
	if !ok {
		return func() {}, nil
	}
	snap, _ := s.findSnapshot(e, snapshot)
	duplicate := Snapshot{Name: temporaryName(), Created: time.Now()}
	err = s.change(ctx, name, e, &duplicate, func(storage) error {
		if err := d.duplicate(ctx, s.data(name), snapshot, duplicate.Name); err != nil {
			return err
		}
		return d.configure(ctx, beside(s.data(name), directorySnapshots, duplicate.Name), e.properties)
	})
	if err != nil {
		return nil, fmt.Errorf("copy snapshot %s of volume %s: %w", snapshot, name, err)
	}
	e.copies[snap] = duplicate.Name
	return func() { s.dropTemporary(context.WithoutCancel(ctx), name) }, nil
}

// Rollback returns a volume's data to a snapshot. The error is an errdefs.ErrConflict if a
// running container has the volume, and an errdefs.ErrFailedPrecondition if newer snapshots would
// be lost and force is not set.
func (s *Store) Rollback(ctx context.Context, name, snapshot string, force bool) error {
	e, unlock, err := s.lockSnapshots(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	if err := s.rollback(ctx, name, e, snapshot, force); err != nil {
		return fmt.Errorf("roll volume %s back to snapshot %s: %w", name, snapshot, err)
	}
	s.publishSnapshot(ActionRollback, name, snapshot)
	return nil
}

func (s *Store) rollback(ctx context.Context, name string, e *entry, snapshot string, force bool) error {
	if err := s.checkSnapshot(ctx, name, e, snapshot); err != nil {
		return err
	}
	snap, _ := s.findSnapshot(e, snapshot) // a foreign one stays out of the record
	var newer []string
	for _, other := range slices.Backward(s.recorded(e)) {
		if other.Name == snapshot {
			break
		}
		newer = append(newer, other.Name)
	}
	if e.Storage == kindZFS { // before anything is stopped for the rollback
		if _, _, err := s.zfs.planRollback(ctx, s.data(name), snapshot, force); err != nil {
			return err
		}
	}
	if err := s.checkStopped(e); err != nil {
		return err
	}
	return s.change(ctx, name, e, &snap, func(store storage) error {
		return s.exclusively(ctx, name, func() error {
			if err := s.checkStopped(e); err != nil { // a container may have started
				return err
			}
			duplicate := e.copies[snap]
			delete(e.copies, snap) // from now on it may have the replaced data
			if _, ok := s.findSnapshot(e, duplicate); ok {
				return directories{}.exchange(s.data(name), duplicate)
			}
			return store.rollback(ctx, s.data(name), snapshot, newer, force)
		})
	})
}

// checkStopped returns an errdefs.ErrConflict if containers have a volume mounted.
func (s *Store) checkStopped(e *entry) error {
	if users := s.mountedBy(e); len(users) > 0 {
		return fault.Conflict("volume is in use - [%s]: stop these containers first", strings.Join(users, ", "))
	}
	return nil
}

// SetScheduleError records why the last scheduled snapshot of a volume failed, until the next daemon
// tries it again. It is nil if the snapshot succeeded.
func (s *Store) SetScheduleError(name string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e := s.volumes[name]; e != nil {
		e.unscheduled = err
	}
}
