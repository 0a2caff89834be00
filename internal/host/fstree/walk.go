// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"
)

// Entry is a file that List or Walk has found. Its open directories are valid during the visit.
type Entry struct {
	unix.Stat_t
	Name string   // relative to the top of the tree, which is "."
	Dir  *os.File // contains the file as Base
	Base string
	Sub  *os.File // the file itself if it is a directory, otherwise nil
}

// Kind returns the file's type, such as unix.S_IFREG.
func (e *Entry) Kind() uint32 { return uint32(e.Mode) & unix.S_IFMT }

// Space returns the bytes that the file takes on the disk, divided among its names.
func (e *Entry) Space() int64 { return e.Blocks * 512 / max(1, int64(e.Nlink)) }

// List calls visit for each file in the open directory called name, in the order of the names. It follows no
// link, and leaves out what disappears meanwhile.
func List(ctx context.Context, dir *os.File, name string, visit func(*Entry) error) error {
	names, err := readNames(dir)
	if err != nil {
		return err
	}
	for _, base := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := visitEntry(dir, base, path.Join(name, base), visit); err != nil {
			return err
		}
	}
	return nil
}

func visitEntry(dir *os.File, base, name string, visit func(*Entry) error) error {
	e := &Entry{Name: name, Dir: dir, Base: base}
	err := unix.Fstatat(int(dir.Fd()), base, &e.Stat_t, unix.AT_SYMLINK_NOFOLLOW)
	if err == nil && e.Kind() == unix.S_IFDIR {
		if e.Sub, err = openSubdir(dir, base, name); err == nil {
			defer e.Sub.Close()
			err = unix.Fstat(int(e.Sub.Fd()), &e.Stat_t) // it may be another directory by now
		}
	}
	if Vanished(err) {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "lstat", Path: "/" + name, Err: err}
	}
	return visit(e)
}

// Walk is like List for the directory at path and everything below it, parents first. visit can return
// fs.SkipDir to leave out what is in a directory.
func Walk(ctx context.Context, path string, visit func(*Entry) error) error {
	top, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer top.Close()
	var walk func(*Entry) error
	walk = func(e *Entry) error {
		err := visit(e)
		if errors.Is(err, fs.SkipDir) {
			return nil
		}
		if err != nil || e.Sub == nil {
			return err
		}
		return List(ctx, e.Sub, e.Name, walk)
	}
	return visitEntry(top, ".", ".", walk)
}

// Size returns the bytes of the regular files below dir, each inode once, or 0 if dir is missing. It leaves
// out files that one of the directories in except has with the same name, size and time.
func Size(dir string, except ...string) (sum int64, err error) {
	seen := map[inode]bool{}
	err = Walk(context.Background(), dir, func(e *Entry) error {
		if e.Kind() != unix.S_IFREG || seen[inodeOf(&e.Stat_t)] {
			return nil
		}
		if e.Nlink > 1 {
			seen[inodeOf(&e.Stat_t)] = true
		}
		if !slices.ContainsFunc(except, func(other string) bool {
			var was unix.Stat_t
			return unix.Lstat(path.Join(other, e.Name), &was) == nil && was.Size == e.Size && was.Mtim == e.Mtim
		}) {
			sum += e.Size
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return sum, err
}

// readNames returns all names in an open directory, sorted.
func readNames(dir *os.File) ([]string, error) {
	if _, err := dir.Seek(0, io.SeekStart); err != nil {
		return nil, err
	}
	names, err := dir.Readdirnames(-1)
	if errors.Is(err, unix.ENOENT) { // the directory was removed after it was opened
		err = nil
	}
	slices.Sort(names)
	return names, err
}

// Vanished reports whether an error of openat(2) means that the file is gone, or another kind of
// file now.
func Vanished(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, errNotRegular) || notDirectory(err)
}

// notDirectory reports whether opening a directory failed because it is a link or another file.
func notDirectory(err error) bool {
	return errors.Is(err, unix.ENOTDIR) ||
		errors.Is(err, unix.ELOOP) || errors.Is(err, unix.EMLINK) // of O_NOFOLLOW: on Linux, on FreeBSD
}

// openSubdir opens the directory base of dir, and follows no link. name is shown in
// errors.
func openSubdir(dir *os.File, base, name string) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), base, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: "/" + name, Err: err}
	}
	return os.NewFile(uintptr(fd), "/"+name), nil
}

// LastDir keeps the directory of the last file open, because the next file is usually in it too.
type LastDir struct {
	*os.File
	name string
}

// Enter makes d the directory called name. It calls open unless that is the last one.
func (d *LastDir) Enter(name string, open func(name string) (*os.File, error)) (err error) {
	if d.File == nil || d.name != name {
		d.Leave()
		d.File, err = open(name)
		d.name = name
	}
	return err
}

// Leave closes the directory, if there is one.
func (d *LastDir) Leave() {
	if d.File != nil {
		d.Close()
		d.File = nil
	}
}

// Space returns how many bytes a tree takes on the disk. Containers may change it meanwhile.
func Space(ctx context.Context, path string) (size int64, err error) {
	err = Walk(ctx, path, func(e *Entry) error {
		size += e.Space()
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return size, err
}
