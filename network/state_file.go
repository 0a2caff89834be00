// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"sync"
	"sync/atomic"

	"satld/internal/atomicfile"
	"satld/internal/unreadable"
)

// stateFile keeps the state on disk. Each change is written before anything
// that it names is created, so a crash leaves nothing unrecorded.
//
// Writes are not synced. Only a crash of the machine can lose them, and that
// also removes the interfaces.
type stateFile struct {
	path     string
	changing sync.Mutex            // held from a change until it is written
	state    atomic.Pointer[state] // replaced by each change, never modified
}

// load reads the state that was recorded since boot. If the file is damaged or
// unreadable, it is renamed to damaged, and the state before the last change is used.
func (f *stateFile) load(path, boot string) (damaged string, err error) {
	s, err := readState(path, boot)
	if errors.Is(err, errDamaged) {
		damaged = path + ".unreadable"
		if err := os.Rename(path, damaged); err != nil {
			return "", fmt.Errorf("rename damaged leases: %w", err)
		}
	}
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		s, err = readState(oldPath(path), boot)
	}
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		s, err = newState(boot), nil
	}
	f.path = path
	f.state.Store(s)
	return damaged, err
}

// oldPath returns the path of the state before the last change.
func oldPath(path string) string { return path + ".old" }

var errDamaged = errors.New("damaged")

func readState(path, boot string) (*state, error) {
	text, err := os.ReadFile(path)
	if unreadable.Is(err) {
		return nil, fmt.Errorf("read leases: %w: %w", errDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read leases: %w", err)
	}
	read := state{Boot: boot} // for a file without one
	if err := json.Unmarshal(text, &read); err != nil {
		return nil, fmt.Errorf("read leases %s: %w: %w", path, errDamaged, err)
	}
	if read.Version > stateVersion {
		return nil, fmt.Errorf("leases %s: version %d was written by a newer satld", path, read.Version)
	}
	s := newState(boot)
	maps.Copy(s.Networks, read.Networks)
	maps.Copy(s.Claims, read.Claims)
	s.Services = read.Services
	if read.Boot == boot {
		maps.Copy(s.Leases, read.Leases)
		maps.Copy(s.Released, read.Released)
		maps.Copy(s.Making, read.Making)
	}
	return s, nil
}

// get returns the current state, which the caller must not change. It never
// waits for the disk.
func (f *stateFile) get() *state { return f.state.Load() }

// change applies edit to the state and writes it. If edit or the write fails,
// the state stays as it was.
func (f *stateFile) change(edit func(*state) error) error {
	f.changing.Lock()
	defer f.changing.Unlock()
	old := f.get()
	changed := old.clone()
	if err := edit(changed); err != nil {
		return err
	}
	f.state.Store(changed)
	if err := f.write(changed); err != nil {
		f.state.Store(old)
		return fmt.Errorf("write leases: %w", err)
	}
	return nil
}

// set is change with an edit that cannot fail.
func (f *stateFile) set(edit func(*state)) error {
	return f.change(func(s *state) error {
		edit(s)
		return nil
	})
}

func (f *stateFile) write(s *state) error {
	text, err := json.MarshalIndent(s, "", " ")
	if err != nil {
		return err
	}
	if err := atomicfile.LinkOld(f.path, oldPath(f.path)); err != nil {
		return err
	}
	return atomicfile.Write(f.path, append(text, '\n'), 0o600)
}

// clear empties the state and deletes it from disk.
func (f *stateFile) clear() error {
	f.changing.Lock()
	defer f.changing.Unlock()
	f.state.Store(newState(f.get().Boot))
	for _, path := range []string{oldPath(f.path), f.path} { // in this order, because a remaining old file would be used
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

var _ journal = (*stateFile)(nil)

func (f *stateFile) begin(name string, u unfinished) error {
	return f.set(func(s *state) { s.Making[name] = u })
}

func (f *stateFile) end(name string) error {
	if _, open := f.get().Making[name]; !open {
		return nil
	}
	return f.set(func(s *state) { delete(s.Making, name) })
}

func (f *stateFile) pending() map[string]unfinished { return f.get().Making }
