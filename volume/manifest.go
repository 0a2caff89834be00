// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// manifest is the state of all files below a directory at one moment. Comparing two shows which files
// have changed, even if containers write to the directory all the time.
//
// A file is unchanged if it is the same inode with the same time of its last change (ctime), which
// programs cannot set. That is certain if the first manifest was complete before anything was
// copied, and each copied file was checked with matches when it was open.
type manifest struct {
	settled int64                // see settledTime
	files   map[string]fileState // by path below the directory, which itself is "."
	untimed map[string]bool      // files that can change without a new ctime
	space   int64                // bytes on the disk
}

// fileState changes with the content and with every attribute of a file.
type fileState struct {
	Inode  uint64
	Ctime  int64  // in nanoseconds
	Mtime  int64  // in nanoseconds
	Mode   uint32 // with the kind of the file
	Linked bool   // the file has several names
}

func stateOf(st *unix.Stat_t) fileState {
	isDir := st.Mode&unix.S_IFMT == unix.S_IFDIR
	return fileState{Inode: st.Ino, Ctime: st.Ctim.Nano(), Mtime: st.Mtim.Nano(), Mode: uint32(st.Mode), Linked: st.Nlink > 1 && !isDir}
}

func (s fileState) isDir() bool { return s.Mode&unix.S_IFMT == unix.S_IFDIR }

// readManifest reads the state of the files below dir, except in what is mounted there. It follows
// no links. frozen means that nothing writes to the files any more, and that no later manifest
// will be compared with this one. The parent of dir gets the current time.
func readManifest(ctx context.Context, dir string, frozen bool) (m *manifest, err error) {
	m = &manifest{files: make(map[string]fileState), untimed: make(map[string]bool)}
	if m.settled, err = settledTime(dir, frozen); err != nil {
		return nil, err
	}
	var dev uint64
	return m, fstree.Walk(ctx, dir, func(e *fstree.Entry) error {
		if e.Kind() == unix.S_IFREG {
			if err := flushFile(e.Dir, e.Base, &e.Stat_t); errors.Is(err, unix.ENOENT) {
				return nil
			} else if err != nil {
				return &os.PathError{Op: "lstat", Path: e.Name, Err: err}
			}
		}
		m.files[e.Name] = stateOf(&e.Stat_t)
		if fstree.HasUntimedXattrs(dir + "/" + e.Name) {
			m.untimed[e.Name] = true
		}
		if e.Name == "." {
			dev = uint64(e.Dev)
		} else {
			m.space += e.Space()
		}
		if uint64(e.Dev) != dev {
			return fs.SkipDir
		}
		return nil
	})
}

// longWrite is the longest time that a write to a file is expected to take. The file gets its new ctime
// at the beginning.
const longWrite = time.Second

// settledTime returns a time by the clock of the file system with path. A file below it whose ctime is older
// cannot change without a new ctime. 0 means that ctimes prove nothing. frozen means that nothing writes to
// the files any more.
func settledTime(path string, frozen bool) (int64, error) {
	dir, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer dir.Close()
	// The clock is first: a page that a program changes while flushMapped runs may stay dirty, and then
	// changes again without a new ctime.
	now, err := fileClock(filepath.Dir(dir.Name()))
	if err != nil {
		return 0, err
	}
	certain, err := flushMapped(dir, frozen)
	if err != nil {
		return 0, fmt.Errorf("flush %s: %w", dir.Name(), err)
	}
	if !certain {
		return 0, nil
	}
	return now - int64(longWrite), nil
}

// fileClock returns the present time of the file system with the directory dir.
func fileClock(dir string) (int64, error) {
	now := unix.Timespec{Nsec: unix.UTIME_NOW}
	err := unix.UtimesNanoAt(unix.AT_FDCWD, dir, []unix.Timespec{now, now}, 0)
	var st unix.Stat_t
	if err == nil {
		err = unix.Stat(dir, &st)
	}
	if err != nil {
		return 0, &os.PathError{Op: "touch", Path: dir, Err: err}
	}
	return st.Ctim.Nano(), nil
}

// matches reports whether an open file is still the one that the manifest has under this name. If
// not, what was read from it is not the named file: forget must be called.
func (m *manifest) matches(name string, st *unix.Stat_t) bool {
	is, ok := m.files[name]
	return ok && is == stateOf(st)
}

// unwritten is like matches, but ignores the ctime. UFS with soft updates changes it up to half a minute
// after a subdirectory or another name of the file was removed.
func (m *manifest) unwritten(name string, st *unix.Stat_t) bool {
	is, ok := m.files[name]
	is.Ctime = st.Ctim.Nano()
	return ok && is == stateOf(st)
}

// forget makes the next comparison return the name as changed, or as removed.
func (m *manifest) forget(name string) {
	is := m.files[name]
	is.Inode = 0
	m.files[name] = is
}

// since returns what differs from an earlier manifest, in an order in which parents come first.
// changed has the files that are new or different, and the directories with different entries.
// removed has the names that no longer exist or have become another kind of file; what is below
// a removed directory is listed too. A nil manifest is that of a missing directory.
//
// If a file has several names, changed has all or none of them.
func (m *manifest) since(old *manifest) (changed, removed []string) {
	if old == nil {
		return slices.Sorted(maps.Keys(m.files)), nil
	}
	differs := make(map[string]bool)
	inodes := make(map[uint64]bool) // those with several names that differ
	differ := func(name string) {
		differs[name] = true
		differs[path.Dir(name)] = true // writing the copy changes the time of its directory
	}
	for name, is := range m.files {
		if was, ok := old.files[name]; !ok || was != is || is.Ctime >= old.settled || m.untimed[name] || old.untimed[name] {
			differ(name)
			if is.Linked {
				inodes[is.Inode] = true
			}
		}
	}
	for name, is := range m.files {
		if is.Linked && inodes[is.Inode] {
			differ(name)
		}
	}
	for name, was := range old.files {
		is, ok := m.files[name]
		if !ok || is.Mode&unix.S_IFMT != was.Mode&unix.S_IFMT {
			removed = append(removed, name)
			if parent := path.Dir(name); m.files[parent].isDir() {
				differs[parent] = true
			}
		}
	}
	slices.SortFunc(removed, strings.Compare)
	return slices.Sorted(maps.Keys(differs)), removed
}
