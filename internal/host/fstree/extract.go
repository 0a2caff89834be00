// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"

	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
	"satld/internal/util/fault"
)

// ExtractOptions are those of `docker cp` into a container.
type ExtractOptions struct {
	// KeepKinds refuses to replace a directory by a file, or a file by a directory.
	KeepKinds bool
	// Complete says that the archive has everything in the directory, and its attributes too. An
	// archive without its end is refused. Links may have any target, but are not followed.
	Complete bool
	// Owner is the user and group of everything extracted; nil means those in the
	// archive.
	Owner *Owner
}

// Owner is a user and a group.
type Owner struct{ UID, GID int }

// Extract unpacks an archive, which may be compressed, in the directory at path. Links
// in the container are followed within its root, and existing files are replaced. An
// entry that leads out of the directory is refused. After an error, earlier entries
// stay.
func (f *Files) Extract(ctx context.Context, archive io.Reader, p string, o ExtractOptions) error {
	dest, err := f.resolve(parseRequest(p).clean, ifMissingFail)
	if err != nil {
		return err
	}
	dir, err := f.openDir(dest)
	if errors.Is(err, unix.ENOTDIR) {
		return errors.New("extraction point is not a directory")
	}
	if err != nil {
		return err
	}
	dir.Close()
	if err := f.checkWritable(dest); err != nil {
		return err
	}
	plain, err := Decompress(ctx, archive)
	if err != nil {
		return archiveError(err)
	}
	defer plain.Close()
	x := &extractor{entryWriter: newEntryWriter(), files: f, dest: dest, options: o}
	x.shared = true
	defer x.dir.Leave()
	end := &endReader{Reader: plain}
	if err := x.all(tar.NewReader(end)); err != nil {
		return archiveError(err)
	}
	if o.Complete && end.zeros < 1024 {
		return fault.Invalid("the archive is not complete: its end is missing")
	}
	return nil
}

// endReader counts the NUL bytes at the end of what was read. A tar archive ends with 1024 of them,
// but archive/tar does not require that.
type endReader struct {
	io.Reader
	zeros int
}

func (r *endReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	data := bytes.TrimRight(p[:n], "\x00")
	if len(data) > 0 {
		r.zeros = 0
	}
	r.zeros += n - len(data)
	return n, err
}

// archiveError adds Docker's text to an error about an archive. It is never
// fs.ErrNotExist, which means that the directory does not exist.
func archiveError(err error) error {
	const text = "Error processing tar file: "
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New(text + err.Error())
	}
	return fmt.Errorf("%s%w", text, err)
}

// extractor writes the entries of one archive below the directory dest.
type extractor struct {
	entryWriter
	files   *Files
	dest    string
	options ExtractOptions

	dir     LastDir // as the archive names it
	dirName string  // resolved

	dirs []extracted
}

// extracted is a directory whose time is set at the end.
type extracted struct {
	parent string // resolved
	base   string
	hdr    *tar.Header
}

func (x *extractor) all(tr *tar.Reader) error {
	for {
		hdr, err := tr.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return err
		}
		if err := x.entry(hdr, tr); err != nil {
			return err
		}
	}
	for _, d := range slices.Backward(x.dirs) {
		dir, err := x.files.openDir(d.parent)
		if err != nil {
			continue // the container has moved it
		}
		err = setTime(int(dir.Fd()), d.base, d.hdr)
		dir.Close()
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return err
		}
	}
	return nil
}

// below returns the path of an entry, or false if it is not below dest.
func (x *extractor) below(name string) (string, bool) {
	p := path.Join("/", x.dest) + "/" + name
	clean := path.Clean(p)
	return clean, mounttable.IsBelow(path.Join("/", x.dest), clean)
}

func (x *extractor) entry(hdr *tar.Header, body io.Reader) error {
	if hdr.Typeflag == tar.TypeXGlobalHeader {
		return nil
	}
	if _, err := EntryName(hdr.Name); err != nil && x.options.Complete {
		return err
	}
	dest := path.Join("/", x.dest)
	name, ok := x.below(hdr.Name)
	if !ok {
		return fmt.Errorf("%q is outside of %q", hdr.Name, dest)
	}
	isDir := hdr.Typeflag == tar.TypeDir
	if name == dest {
		if !isDir {
			return fmt.Errorf("cannot overwrite directory %q with non-directory %q", name, dest)
		}
		if x.options.Complete {
			return x.top(hdr)
		}
		return nil // the directory keeps its owner and mode
	}
	if err := x.dir.Enter(path.Dir(name), x.open); err != nil {
		return err
	}
	base := path.Base(name)
	full := path.Join(x.dirName, base)
	if _, mounted := x.files.mountAt(full); mounted {
		if isDir {
			return nil
		}
		return &fs.PathError{Op: "unlinkat", Path: "/" + full, Err: unix.EBUSY}
	}
	if x.files.inReadOnlyMount(full) {
		return &fs.PathError{Op: "open", Path: "/" + full, Err: unix.EROFS}
	}
	exists, err := x.clear(base, full, isDir)
	if err != nil {
		return err
	}
	if x.options.Owner != nil {
		hdr.Uid, hdr.Gid = x.options.Owner.UID, x.options.Owner.GID
	}
	fd := int(x.dir.Fd())
	switch hdr.Typeflag {
	case tar.TypeLink:
		return x.hardlink(fd, base, hdr)
	case tar.TypeSymlink:
		// Links are never followed out of the root, but Docker refuses these.
		//nolint:gosec // the target is only compared, never opened
		if target := path.Join(path.Dir(name), hdr.Linkname); !x.options.Complete && !mounttable.IsBelow(dest, target) {
			return fmt.Errorf("invalid symlink %q -> %q", name, hdr.Linkname)
		}
	case tar.TypeDir:
		x.dirs = append(x.dirs, extracted{x.dirName, base, hdr})
	}
	if err := x.write(fd, base, exists, hdr, body); err != nil {
		if !isDir {
			_ = unix.Unlinkat(fd, base, 0) // leave no half of a file
		}
		return &fs.PathError{Op: "create", Path: "/" + full, Err: err}
	}
	return nil
}

// top sets the attributes of the directory itself.
func (x *extractor) top(hdr *tar.Header) error {
	dir, err := x.files.openDir(x.dest)
	if err != nil {
		return err
	}
	defer dir.Close()
	x.dirs = append(x.dirs, extracted{x.dest, ".", hdr})
	return x.attributes(int(dir.Fd()), ".", hdr)
}

// open opens the directory for the next entry, and creates it if necessary.
func (x *extractor) open(dir string) (_ *os.File, err error) {
	if x.dirName, err = x.files.resolve(dir, ifMissingWrite); err != nil {
		return nil, err
	}
	return x.files.openDir(x.dirName)
}

// clear deletes what is in the way of an entry. An existing directory is kept for a
// directory; exists reports that. Nothing is deleted behind a mount point.
func (x *extractor) clear(base, full string, isDir bool) (exists bool, err error) {
	var st unix.Stat_t
	err = unix.Fstatat(int(x.dir.Fd()), base, &st, unix.AT_SYMLINK_NOFOLLOW)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	wasDir := st.Mode&unix.S_IFMT == unix.S_IFDIR
	switch {
	case wasDir && isDir:
		return true, nil
	case x.options.KeepKinds && wasDir:
		return false, fmt.Errorf("cannot overwrite directory %q with non-directory %q", "/"+full, path.Join("/", x.dest))
	case x.options.KeepKinds && isDir:
		return false, fmt.Errorf("cannot overwrite non-directory %q with directory %q", "/"+full, path.Join("/", x.dest))
	case !wasDir:
		err := refuseMountPoint(int(x.dir.Fd()), base)
		if err == nil {
			err = unix.Unlinkat(int(x.dir.Fd()), base, 0)
		}
		if err != nil && !errors.Is(err, unix.ENOENT) {
			return false, &fs.PathError{Op: "unlinkat", Path: "/" + full, Err: err}
		}
		return false, nil
	}
	return false, removeAt(x.dir.File, base)
}

// hardlink links base in fd to another file below dest.
func (x *extractor) hardlink(fd int, base string, hdr *tar.Header) error {
	target, ok := x.below(hdr.Linkname)
	if !ok || target == path.Join("/", x.dest) {
		return fmt.Errorf("invalid hardlink %q -> %q", hdr.Name, hdr.Linkname)
	}
	parent, err := x.files.resolve(path.Dir(target), ifMissingFail)
	if err != nil {
		return err
	}
	dir, err := x.files.openDir(parent)
	if err != nil {
		return err
	}
	defer dir.Close()
	err = unix.EXDEV // the new name would be writable
	if !x.files.inReadOnlyMount(path.Join(parent, path.Base(target))) {
		err = unix.Linkat(int(dir.Fd()), path.Base(target), fd, base, 0)
	}
	if err != nil {
		return &os.LinkError{Op: "link", Old: target, New: "/" + path.Join(x.dirName, base), Err: err}
	}
	return nil
}
