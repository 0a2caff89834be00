// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"github.com/containerd/errdefs"

	"satld/internal/host/atomicfile"
	"satld/internal/util/fault"
)

// identityName is the name of a file, which no volume can have.
const identityName = "_id"

// identity detects that the directory with the volumes is on a file system that is not mounted, or that
// the directory of one volume was deleted. Containers would then start with new, empty volumes. A file in
// the directory has a random ID. The state directory has a copy of this file, and an empty file for each
// volume.
type identity struct {
	file, known string
	writing     sync.Mutex
}

func newIdentity(dir, stateDir string) *identity {
	return &identity{file: filepath.Join(dir, identityName), known: filepath.Join(stateDir, "known-volumes")}
}

func (i *identity) copy() string { return filepath.Join(i.known, identityName) }

// check returns an error if the directory is not the one that write was called for.
func (i *identity) check() error {
	want, err := os.ReadFile(i.copy())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var has []byte
	if err == nil {
		has, err = os.ReadFile(i.file)
	}
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("the volumes of this node cannot be read: %w", err)
	case err != nil || !bytes.Equal(has, want):
		return errdefs.ErrFailedPrecondition.WithMessage(fmt.Sprintf("the volumes of this node are not in %s: mount their file system there and restart satld. "+
			"If they are lost or you want to start with what is there now, remove %s and restart satld", filepath.Dir(i.file), i.known))
	}
	return nil
}

// write identifies the directory, if that was not done before. The copy comes last: while it is missing,
// the call can be repeated.
func (i *identity) write() error {
	i.writing.Lock()
	defer i.writing.Unlock()
	if _, err := os.Stat(i.copy()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	id, err := os.ReadFile(i.file)
	if errors.Is(err, fs.ErrNotExist) {
		id = []byte(NewName() + "\n")
		err = atomicfile.WriteDurably(i.file, id, 0o600)
	}
	if err != nil {
		return err
	}
	// Files that are here without the copy are of volumes that the user has given up.
	if err := errors.Join(os.RemoveAll(i.known), os.Mkdir(i.known, 0o700), atomicfile.SyncDir(filepath.Dir(i.known))); err != nil {
		return err
	}
	return atomicfile.WriteDurably(i.copy(), id, 0o600)
}

// Missing returns why this node has none of its volumes, and what to do, or nil.
func (s *Store) Missing() error { return s.missing }

// noVolume returns the error for a volume that does not exist.
func (s *Store) noVolume(name string) error {
	if s.missing != nil {
		return s.missing
	}
	return fault.NotFound("get %s: no such volume", name)
}

// names returns the volumes that have a file, in order.
func (i *identity) names() (names []string, err error) {
	entries, err := os.ReadDir(i.known)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range entries {
		if CheckName(e.Name()) == nil {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// makeDir creates the directory of a volume.
func (s *Store) makeDir(name string) error {
	if err := s.identity.write(); err != nil {
		return err
	}
	return os.Mkdir(s.path(name), 0o700)
}

// keepDir creates the file by which the next daemon detects that the directory of a volume is missing.
func (s *Store) keepDir(name string) error {
	if err := atomicfile.SyncDir(s.dir); err != nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(s.identity.known, name), os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), atomicfile.SyncDir(s.identity.known))
}

// removeDir removes the directory of a volume without data.
func (s *Store) removeDir(name string) error {
	err := os.Remove(filepath.Join(s.identity.known, name))
	if err == nil {
		err = atomicfile.SyncDir(s.identity.known)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return removeRecord(s.path(name))
}

// compareKnown adds the volumes whose directory is missing. They cannot be used, and stay until a user
// removes them.
func (s *Store) compareKnown() error {
	if len(s.volumes)+len(s.arriving) > 0 {
		if err := s.identity.write(); err != nil {
			return err
		}
	}
	known, err := s.identity.names()
	if err != nil {
		return err
	}
	for name := range s.volumes {
		if _, found := slices.BinarySearch(known, name); !found { // of an earlier version, or put there by hand
			err = errors.Join(err, s.keepDir(name))
		}
	}
	for _, name := range known {
		if s.volumes[name] != nil || s.arriving[name] != nil {
			continue
		}
		if s.kind == kindZFS && s.zfs.check(context.Background(), s.data(name)) == nil { // the data is not below the directory
			mkdirErr := os.Mkdir(s.path(name), 0o700)
			if mkdirErr == nil {
				s.load(name)
				continue
			}
			err = errors.Join(err, mkdirErr)
		}
		problem := fmt.Errorf("its directory %s is missing: put it back and restart satld, or remove the volume", s.path(name))
		s.log.Error("volume cannot be used", "volume", name, "err", problem)
		s.volumes[name] = newEntry(record{Storage: s.kind}, properties{}, problem)
	}
	return err
}
