// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
)

// Files gives access to the files below a container's "/", as the container sees them.
//
// It follows symbolic links itself, one name at a time, and opens each name relative
// to a directory that is already open, without letting the kernel follow a link. So
// nothing leads out of the root, even if the container changes its files meanwhile.
type Files struct {
	root     *os.File
	readOnly bool
	mounts   []FileMount // parents first; each Target is a resolved name
}

// FileMount is a mount of the container.
type FileMount struct {
	Target string // path in the container
	// Source is the file or directory of the host to show at Target. It is "" if the
	// mount exists, as in a running container.
	Source   string
	ReadOnly bool
}

// Errors of Docker for containers and mounts that are read-only.
var (
	errRootReadOnly   = errors.New("container rootfs is marked read-only")
	errVolumeReadOnly = errors.New("mounted volume is marked read-only")
)

// maxLinks is how many symbolic links a path may lead through, as in Linux.
const maxLinks = 40

// OpenFiles returns the files below the directory root, which it takes over. readOnly
// says that the container cannot write to its root. The mount points of mounts with a
// Source are created if they are missing, as a start of the container would do.
func OpenFiles(root *os.File, readOnly bool, mounts []FileMount) (*Files, error) {
	f := &Files{root: root, readOnly: readOnly}
	for _, m := range mounts {
		if err := f.addMount(m); err != nil {
			return nil, errors.Join(fmt.Errorf("mount point %s: %w", m.Target, err), f.Close())
		}
	}
	return f, nil
}

// Close ends the access.
func (f *Files) Close() error { return f.root.Close() }

func (f *Files) addMount(m FileMount) error {
	if m.Source == "" {
		name, err := f.resolve(m.Target, ifMissingKeep)
		m.Target = name
		f.mounts = append(f.mounts, m)
		return err
	}
	source, err := filepath.EvalSymlinks(m.Source)
	if err != nil {
		return err
	}
	st, err := os.Stat(source)
	if err != nil {
		return err
	}
	if st.IsDir() {
		m.Target, err = f.resolve(m.Target, ifMissingMake)
	} else {
		m.Target, err = f.touch(m.Target)
	}
	m.Source = source
	f.mounts = append(f.mounts, m)
	return err
}

// touch creates an empty file unless path exists, and returns its resolved name.
func (f *Files) touch(name string) (string, error) {
	resolved, err := f.resolve(name, ifMissingFail)
	if !errors.Is(err, fs.ErrNotExist) {
		return resolved, err
	}
	parent, err := f.resolve(path.Dir(name), ifMissingMake)
	if err != nil {
		return "", err
	}
	dir, err := f.openDir(parent)
	if err != nil {
		return "", err
	}
	defer dir.Close()
	return path.Join(parent, path.Base(name)), touch(int(dir.Fd()), path.Base(name))
}

// mountAt returns the mount at exactly this resolved name.
func (f *Files) mountAt(name string) (FileMount, bool) {
	i := slices.IndexFunc(f.mounts, func(m FileMount) bool { return m.Target == name && m.Source != "" })
	if i < 0 {
		return FileMount{}, false
	}
	return f.mounts[i], true
}

// mountOf returns the innermost mount that a resolved name is part of.
func (f *Files) mountOf(name string) (found FileMount, ok bool) {
	for _, m := range f.mounts {
		if mounttable.IsBelow("/"+m.Target, "/"+name) && (!ok || len(m.Target) >= len(found.Target)) {
			found, ok = m, true
		}
	}
	return found, ok
}

// inReadOnlyMount reports whether a resolved name is part of a read-only mount. The kernel does not know that
// unless the container runs.
func (f *Files) inReadOnlyMount(name string) bool {
	m, ok := f.mountOf(name)
	return ok && m.ReadOnly
}

// checkWritable returns Docker's error if the container cannot write to a directory.
func (f *Files) checkWritable(name string) error {
	m, mounted := f.mountOf(name)
	switch {
	case mounted && m.ReadOnly:
		return errVolumeReadOnly
	case !mounted && f.readOnly:
		return errRootReadOnly
	}
	return nil
}

// openDir opens a directory by its resolved name.
func (f *Files) openDir(name string) (*os.File, error) {
	dir, err := openSubdir(f.root, ".", "")
	if err != nil || name == "." {
		return dir, err
	}
	at := "."
	for part := range strings.SplitSeq(name, "/") {
		at = path.Join(at, part)
		next, err := f.enter(dir, part, at)
		dir.Close()
		if err != nil {
			return nil, err
		}
		dir = next
	}
	return dir, nil
}

// enter opens the directory part of dir, whose resolved name is at.
func (f *Files) enter(dir *os.File, part, at string) (*os.File, error) {
	if m, ok := f.mountAt(at); ok {
		return os.OpenFile(m.Source, os.O_RDONLY|unix.O_DIRECTORY, 0)
	}
	return openSubdir(dir, part, at)
}

// lstat returns the state of the file base of dir, whose resolved name is at.
func (f *Files) lstat(dir *os.File, base, at string) (st unix.Stat_t, err error) {
	if m, ok := f.mountAt(at); ok {
		err = unix.Stat(m.Source, &st)
	} else {
		err = unix.Fstatat(int(dir.Fd()), base, &st, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err != nil {
		err = &fs.PathError{Op: "lstat", Path: "/" + at, Err: err}
	}
	return st, err
}

// ifMissing is what resolve does with a name that does not exist.
type ifMissing int

const (
	ifMissingFail  ifMissing = iota
	ifMissingKeep            // return it as it is
	ifMissingMake            // create a directory with mode 0755
	ifMissingWrite           // like ifMissingMake, but not in a read-only mount
)

// resolve follows all links in a path, which starts at the root, and returns the name
// that it leads to: relative to the root, without links, "." for the root itself.
func (f *Files) resolve(name string, missing ifMissing) (string, error) {
	todo := strings.Split(name, "/")
	at := "."
	dir, err := f.openDir(at)
	if err != nil {
		return "", err
	}
	defer func() { dir.Close() }()
	move := func(to string, next *os.File, err error) error {
		if err == nil {
			dir.Close()
			at, dir = to, next
		}
		return err
	}
	for links := 0; len(todo) > 0; {
		part := todo[0]
		todo = todo[1:]
		switch part {
		case "", ".":
			continue
		case "..":
			up := path.Dir(at)
			next, err := f.openDir(up)
			if err := move(up, next, err); err != nil {
				return "", err
			}
			continue
		}
		name := path.Join(at, part)
		st, err := f.lstat(dir, part, name)
		if errors.Is(err, fs.ErrNotExist) && missing == ifMissingKeep {
			return path.Join(append([]string{"/", name}, todo...)...)[1:], nil
		}
		if errors.Is(err, fs.ErrNotExist) && missing != ifMissingFail {
			if missing == ifMissingWrite && f.inReadOnlyMount(name) {
				return "", &fs.PathError{Op: "mkdir", Path: "/" + name, Err: unix.EROFS}
			}
			var made *os.File
			if made, err = makeSubdir(dir, part); err == nil {
				made.Close()
				st, err = f.lstat(dir, part, name)
			}
		}
		if err != nil {
			return "", err
		}
		switch st.Mode & unix.S_IFMT {
		case unix.S_IFDIR:
			next, err := f.enter(dir, part, name)
			if err := move(name, next, err); err != nil {
				return "", err
			}
		case unix.S_IFLNK:
			if links++; links > maxLinks {
				return "", &fs.PathError{Op: "lstat", Path: "/" + name, Err: unix.ELOOP}
			}
			target, err := Readlink(dir, part)
			if err != nil {
				return "", &fs.PathError{Op: "readlink", Path: "/" + name, Err: err}
			}
			todo = append(strings.Split(target, "/"), todo...)
			if path.IsAbs(target) {
				next, err := f.openDir(".")
				if err := move(".", next, err); err != nil {
					return "", err
				}
			}
		default:
			if len(todo) > 0 {
				return "", &fs.PathError{Op: "lstat", Path: "/" + path.Join(name, todo[0]), Err: unix.ENOTDIR}
			}
			return name, nil
		}
	}
	return at, nil
}

// makeSubdir creates and opens a directory with mode 0755, whatever the umask.
func makeSubdir(dir *os.File, base string) (*os.File, error) {
	if err := unix.Mkdirat(int(dir.Fd()), base, 0o755); err != nil {
		return nil, &fs.PathError{Op: "mkdir", Path: base, Err: err}
	}
	made, err := openSubdir(dir, base, base)
	if err != nil {
		return nil, err
	}
	if err := made.Chmod(0o755); err != nil {
		return nil, errors.Join(err, made.Close())
	}
	return made, nil
}

// request is a path in the form in which a client names a file of a container.
type request struct {
	clean string // absolute
	isDir bool   // it ends with a slash or "/."
	base  string // its last element: "/" for the root, "." after "/."
}

// parseRequest reads a client's path. As in Docker, it starts at the root, and ".." is
// removed before links are followed.
func parseRequest(p string) request {
	r := request{clean: path.Join("/", p)}
	r.base = path.Base(r.clean)
	switch {
	case p == "." || strings.HasSuffix(p, "/."):
		r.isDir, r.base = true, "."
	case strings.HasSuffix(p, "/"):
		r.isDir = true
	}
	r.isDir = r.isDir || r.clean == "/"
	return r
}

// locate returns the resolved name for a request. It follows links except, as lstat(2)
// does, one at the end.
func (f *Files) locate(r request) (string, error) {
	if r.isDir {
		name, err := f.resolve(r.clean, ifMissingFail)
		if err != nil {
			return "", err
		}
		dir, err := f.openDir(name)
		if err != nil {
			return "", err
		}
		return name, dir.Close()
	}
	parent, err := f.resolve(path.Dir(r.clean), ifMissingFail)
	return path.Join(parent, r.base), err
}
