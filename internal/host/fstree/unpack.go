// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sort"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/model/reason"
	"satld/internal/util/fault"
)

// unpacker writes the entries of one layer's archive below a directory.
//
// It uses system calls relative to directories that os.Root opened, so the
// kernel, not a comparison of strings, keeps every entry inside. This needs no
// chroot, mount namespace or helper process, and is the same on every system.
// The directory is new, and nothing else writes to it.
type unpacker struct {
	entryWriter
	root   *os.Root
	format Format

	parent LastDir
	dirs   []dirTime
	hidden map[string]bool // whiteouts made so far
}

// dirTime is the time to set on a directory once nothing more is written to it.
type dirTime struct {
	name  string
	mtime time.Time
}

// Unpack writes the uncompressed archive r below dir and returns the size of
// its regular files. Entries that lead out of dir, by name, through a symbolic
// link or as a hard link, are ErrInvalidArgument, and so are symbolic links
// with a relative target outside. Absolute links are common in images and never
// followed here. After an error the caller must delete dir.
func Unpack(dir string, r io.Reader, format Format) (size int64, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	u := &unpacker{entryWriter: newEntryWriter(), root: root, format: format, hidden: map[string]bool{}}
	defer u.parent.Leave()
	tr := tar.NewReader(r)
	for {
		hdr, err := tr.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if errors.Is(err, tar.ErrHeader) || errors.Is(err, tar.ErrFieldTooLong) {
			return 0, fault.AsInvalid(fmt.Errorf("reading layer archive: %w", err))
		}
		if err != nil {
			return 0, err
		}
		if err := u.entry(hdr, tr); err != nil {
			return 0, classifyEntry(hdr.Name, err)
		}
	}
	for _, d := range u.dirs {
		err := root.Chtimes(d.name, d.mtime, d.mtime)
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return 0, classifyEntry(d.name, err)
		}
	}
	return u.size, nil
}

// classifyEntry adds the entry's name to err and marks the archive's faults.
func classifyEntry(name string, err error) error {
	wrapped := fmt.Errorf("unpacking entry %q: %w", name, err)
	switch {
	case reason.PathEscapes.Caused(err):
		return fault.Invalid("invalid archive: entry %q leads out of the root file system through a symbolic link", name)
	case errors.Is(err, unix.ENOTDIR), errors.Is(err, unix.ELOOP), errors.Is(err, unix.ENAMETOOLONG),
		errors.Is(err, unix.EISDIR):
		return fault.AsInvalid(wrapped)
	}
	return wrapped
}

// EntryName returns the path below the root for a name in the archive. A
// leading slash means the root, as in tar(1) and Docker.
func EntryName(name string) (string, error) {
	clean := path.Clean(strings.TrimLeft(name, "/"))
	if clean == ".." || strings.HasPrefix(clean, "../") || strings.ContainsRune(clean, 0) {
		return "", fault.Invalid("invalid archive: entry %q climbs out of the root file system", name)
	}
	return clean, nil
}

// climbs reports whether the relative target of the symbolic link called name
// points above the root.
func climbs(name, target string) bool {
	if path.IsAbs(target) {
		return false
	}
	clean := path.Join(path.Dir(name), target)
	return clean == ".." || strings.HasPrefix(clean, "../")
}

// entry writes one entry.
func (u *unpacker) entry(hdr *tar.Header, body io.Reader) error {
	if hdr.Typeflag == tar.TypeXGlobalHeader {
		return nil
	}
	name, err := EntryName(hdr.Name)
	if err != nil {
		return err
	}
	if name == "." {
		if hdr.Typeflag != tar.TypeDir {
			return fault.Invalid("invalid archive: entry %q replaces the root directory", hdr.Name)
		}
		return nil // the root's mode is always 0755, as with Docker
	}
	dir, base := path.Dir(name), path.Base(name)
	if err := u.parent.Enter(dir, u.open); err != nil {
		return err
	}
	fd := int(u.parent.Fd())
	if strings.HasPrefix(base, WhiteoutPrefix) {
		return u.whiteout(fd, dir, base)
	}
	isDir := hdr.Typeflag == tar.TypeDir
	exists, err := u.clear(fd, name, base, isDir)
	if err != nil {
		return err
	}
	if err := u.create(fd, name, base, exists, hdr, body); err != nil {
		return err
	}
	if isDir {
		u.dirs = append(u.dirs, dirTime{name, hdr.ModTime})
	}
	if !u.hidden[name] {
		return nil
	}
	delete(u.hidden, name) // deleted, then created again
	if !isDir {
		return nil
	}
	if err := u.setOpaque(name); err != nil {
		return fmt.Errorf("marking directory opaque: %w", err)
	}
	return nil
}

// open returns the directory called name and creates it with its parents if
// necessary: archives need not list directories.
func (u *unpacker) open(name string) (*os.File, error) {
	if err := u.revive(name); err != nil {
		return nil, err
	}
	const flags = os.O_RDONLY | unix.O_DIRECTORY
	f, err := u.root.OpenFile(name, flags, 0)
	if errors.Is(err, os.ErrNotExist) {
		if err := u.makeParents(name); err != nil {
			return nil, err
		}
		f, err = u.root.OpenFile(name, flags, 0)
	}
	return f, err
}

// makeParents creates the missing directories of a path with mode 0755,
// whatever the umask, and with the time 0, so that layers are always
// unpacked alike. It creates each one relative to its parent: with full
// paths, the time would grow with the square of the depth.
func (u *unpacker) makeParents(name string) error {
	parts := strings.Split(name, "/")
	there := sort.Search(len(parts), func(i int) bool {
		_, err := u.root.Lstat(path.Join(parts[:i+1]...))
		return errors.Is(err, os.ErrNotExist)
	})
	dir, err := u.root.OpenFile(path.Join(".", path.Join(parts[:there]...)), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer func() { dir.Close() }()
	for i, part := range parts[there:] {
		made, err := makeSubdir(dir, part)
		if err != nil {
			return err
		}
		dir.Close()
		dir = made
		u.dirs = append(u.dirs, dirTime{path.Join(parts[:there+i+1]...), time.Unix(0, 0)})
	}
	return nil
}

// clear deletes what is in the way of an entry. An existing directory is kept
// for a directory; exists reports that.
func (u *unpacker) clear(fd int, name, base string, isDir bool) (exists bool, err error) {
	var st unix.Stat_t
	err = unix.Fstatat(fd, base, &st, unix.AT_SYMLINK_NOFOLLOW)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFDIR {
		return false, unix.Unlinkat(fd, base, 0)
	}
	if isDir {
		return true, nil
	}
	return false, u.root.RemoveAll(name)
}

// create creates the entry at base in the directory fd, unless its link leads out of
// the root.
func (u *unpacker) create(fd int, name, base string, exists bool, hdr *tar.Header, body io.Reader) error {
	switch hdr.Typeflag {
	case tar.TypeSymlink:
		if hdr.Linkname == "" {
			return fault.Invalid("invalid archive: symbolic link %q has no target", hdr.Name)
		}
		if climbs(name, hdr.Linkname) {
			return fault.Invalid("invalid archive: symbolic link %q -> %q points out of the root file system", hdr.Name, hdr.Linkname)
		}
	case tar.TypeLink:
		return u.hardlink(fd, base, hdr) // owner, mode and time are the target's
	}
	return u.write(fd, base, exists, hdr, body)
}

// hardlink links base in fd to another entry of this archive.
func (u *unpacker) hardlink(fd int, base string, hdr *tar.Header) error {
	target, err := EntryName(hdr.Linkname)
	if err != nil || target == "." {
		return fault.Invalid("invalid archive: hard link %q -> %q points out of the root file system", hdr.Name, hdr.Linkname)
	}
	dir, err := u.root.OpenFile(path.Dir(target), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err == nil {
		defer dir.Close()
		err = unix.Linkat(int(dir.Fd()), path.Base(target), fd, base, 0) // does not follow a symbolic link
	}
	switch {
	case reason.PathEscapes.Caused(err):
		return fault.Invalid("invalid archive: hard link %q -> %q points out of the root file system through a symbolic link", hdr.Name, hdr.Linkname)
	case errors.Is(err, os.ErrNotExist), errors.Is(err, unix.EPERM):
		return fault.Invalid("invalid archive: hard link %q -> %q: no such file in this layer", hdr.Name, hdr.Linkname)
	}
	return err
}
