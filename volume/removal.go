// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/internal/model/diskspace"
	"satld/internal/util/fault"
)

// Remove deletes a volume and its data. A volume that containers have is an
// errdefs.ErrConflict, which names them.
func (s *Store) Remove(ctx context.Context, name string) error {
	unlockSnapshots, err := s.history.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlockSnapshots()
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	v, err := s.Get(name)
	if err != nil {
		return err
	}
	e := s.get(name)
	switch {
	case e.removing: // its data is incomplete, even if containers have it
	case e.move != "":
		return e.usable(name)
	case len(v.Users) > 0:
		return fault.Conflict("remove %s: volume is in use - [%s]", name, strings.Join(v.Users, ", "))
	case v.Moving:
		return fault.Conflict("remove %s: volume is moving to another node: wait for the end of the move", name)
	case s.exported(e, ""):
		return fault.Conflict("remove %s: volume is being exported", name)
	}
	if err := checkOnlyOwnFiles(s.path(name)); err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	return s.drop(ctx, name, e)
}

// ownNames are what the kinds of storage keep in a volume's directory.
var ownNames = []string{dataName, directorySnapshots, directoryCopy, directoryReplaced, btrfsNext, btrfsReceiving}

// checkOnlyOwnFiles returns an error if a volume's directory could not be removed after its data, as with a copy in _data.old.
func checkOnlyOwnFiles(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, e := range entries {
		if !isRecord(e.Name()) && !slices.Contains(ownNames, e.Name()) {
			return unavailable("%s is no part of the volume: move or delete it first", filepath.Join(dir, e.Name()))
		}
	}
	return err
}

// drop removes a volume that no container has mounted.
func (s *Store) drop(ctx context.Context, name string, e *entry) error {
	// If the daemon is killed from here on, the next one finishes the removal. No container can mount
	// the volume: that needs the lock that the caller holds.
	if err := s.remove(ctx, name, e); err != nil {
		return fmt.Errorf("remove %s: %w", name, err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.volumes, name)
	s.publish(dockerevents.ActionDestroy, name)
	return nil
}

func (s *Store) remove(ctx context.Context, name string, e *entry) error {
	store, begun := s.storage(e), e.removing
	if err := store.unmount(ctx, s.data(name)); err != nil {
		return err
	}
	err := s.setState(name, e, func(r *record) { r.removing = true })
	if diskspace.IsFull(err) && e.Storage != kindDirectory {
		// btrfs and ZFS may need space for a new name, but not for deleting the data, which is one step. If
		// the daemon is killed before that, the next one keeps the volume, perhaps with fewer snapshots.
		s.mu.Lock()
		e.removing = true
		s.mu.Unlock()
	} else if err != nil {
		return err
	}
	if err := store.destroy(ctx, s.data(name)); err != nil {
		if errdefs.IsFailedPrecondition(err) && !begun { // nothing was deleted
			err = errors.Join(err, s.setState(name, e, func(r *record) { r.removing = false }))
		}
		return err
	}
	return s.removeDir(name)
}
