// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"sync"
	"sync/atomic"

	"satld/internal/host/atomicfile"
	"satld/internal/host/unreadable"
)

// stateFile keeps the state on disk. Each change is written before anything
// that it names is created, so a crash leaves nothing unrecorded.
//
// The file has a state in JSON, followed by a line for each change since. It is rewritten
// when these outweigh the state. A second file has the same content, in case of damage.
//
// Writes are not synced. Only a crash of the machine can lose them, and that
// also removes the interfaces.
type stateFile struct {
	path     string
	changing sync.Mutex            // held from a change until it is written
	state    atomic.Pointer[state] // replaced by each change, never modified

	// These are in bytes, and guarded by changing.
	size  int64 // of each file, after the last write
	limit int64 // the size beyond which they are rewritten; 0 if the next change must do that
}

// minChanges is how many bytes of changes may follow a small state.
const minChanges = 64 << 10

// load reads the state that was recorded since boot. If the file is damaged or
// unreadable, it is renamed to damaged, and its copy is used. If both are, load uses what
// precedes the damage.
func (f *stateFile) load(path, boot string) (damaged string, err error) {
	s, err := readState(path, boot)
	if errors.Is(err, errDamaged) {
		damaged = path + ".unreadable"
		if err := os.Rename(path, damaged); err != nil {
			return "", fmt.Errorf("rename damaged leases: %w", err)
		}
	}
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		var copied *state
		copied, err = readState(oldPath(path), boot)
		s = cmp.Or(copied, s)
	}
	if errors.Is(err, errDamaged) || errors.Is(err, fs.ErrNotExist) {
		s, err = cmp.Or(s, newState(boot)), nil
	}
	f.path = path
	f.state.Store(s)
	return damaged, err
}

// oldPath returns the path of the file's copy. Earlier releases kept the state before the last
// change there.
func oldPath(path string) string { return path + ".old" }

var errDamaged = errors.New("damaged")

// readState reads a file. If only a change in it is damaged, it returns the state before that
// one, too.
func readState(path, boot string) (*state, error) {
	text, err := os.ReadFile(path)
	if unreadable.Is(err) {
		return nil, fmt.Errorf("read leases: %w: %w", errDamaged, err)
	}
	if err != nil {
		return nil, fmt.Errorf("read leases: %w", err)
	}
	values := json.NewDecoder(bytes.NewReader(text))
	read := state{Boot: boot} // for a file without one
	if err := values.Decode(&read); err != nil {
		return nil, fmt.Errorf("read leases %s: %w: %w", path, errDamaged, err)
	}
	if read.Version > stateVersion {
		return nil, fmt.Errorf("leases %s: version %d was written by a newer satld", path, read.Version)
	}
	s := newState(boot)
	maps.Copy(s.Networks, read.Networks)
	maps.Copy(s.Leases, read.Leases)
	maps.Copy(s.Released, read.Released)
	maps.Copy(s.Making, read.Making)
	maps.Copy(s.Claims, read.Claims)
	s.Services = read.Services
	for err == nil {
		var c stateChange
		if err = values.Decode(&c); err == nil {
			s.apply(c)
		}
	}
	if read.Boot != boot {
		clear(s.Leases)
		clear(s.Released)
		clear(s.Making)
	}
	if !errors.Is(err, io.EOF) {
		return s, fmt.Errorf("read leases %s: %w: %w", path, errDamaged, err)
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
	if err := f.write(old, changed); err != nil {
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

// write records the change from old to s. The copy is written first, so that it never lacks a
// change.
func (f *stateFile) write(old, s *state) error {
	line, err := json.Marshal(old.changeTo(s))
	if err != nil {
		return err
	}
	line = append(line, '\n')
	size := f.size + int64(len(line))
	if size <= f.limit && appendAt(oldPath(f.path), f.size, line) == nil && appendAt(f.path, f.size, line) == nil {
		f.size = size
		return nil
	}
	return f.rewrite(s) // also repairs files that could not be appended to, or reports why not
}

func (f *stateFile) rewrite(s *state) error {
	f.limit = 0
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	text = append(text, '\n')
	for _, path := range []string{oldPath(f.path), f.path} {
		if err := atomicfile.Write(path, text, 0o600); err != nil {
			return err
		}
	}
	f.size = int64(len(text))
	f.limit = f.size + max(f.size, minChanges)
	return nil
}

// appendAt appends to a file, which must have the given size.
func appendAt(path string, size int64, data []byte) error {
	file, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	end, err := file.Seek(0, io.SeekEnd)
	if err == nil && end != size {
		err = errDamaged
	}
	if err == nil {
		_, err = file.Write(data)
	}
	return errors.Join(err, file.Close())
}

// clear empties the state and deletes it from disk.
func (f *stateFile) clear() error {
	f.changing.Lock()
	defer f.changing.Unlock()
	f.state.Store(newState(f.get().Boot))
	f.limit = 0
	for _, path := range []string{oldPath(f.path), f.path} { // in this order, because a remaining old file would be used
		if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}

// begin records an interface before it is created, so that the next daemon can remove it after a
// crash, when it has no mark yet.
func (f *stateFile) begin(name string, u unfinished) error {
	return f.set(func(s *state) { s.Making[name] = u })
}

// end is called when the interface has its mark and name, or was removed.
func (f *stateFile) end(name string) error {
	if _, open := f.get().Making[name]; !open {
		return nil
	}
	return f.set(func(s *state) { delete(s.Making, name) })
}

func (f *stateFile) pending() map[string]unfinished { return f.get().Making }
