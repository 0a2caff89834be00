// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// packer writes files and directories to a tar archive, as Docker does: with owners,
// modes, times in seconds, hard links and extended attributes. Sockets are left out.
type packer struct {
	tw    *tar.Writer
	links map[inode]string // names of files that may have more than one
	buf   []byte

	files *Files // knows what is mounted
	dev   uint64 // of the root
	// own leaves out what is in mounted directories.
	own bool
	// flat writes directories without what is in them.
	flat bool
	// times replace those of directories, by name in the archive.
	times map[string]time.Time
	// still says that nothing else changes the files.
	still bool
	// began is called between the header of each file and its content, unless it is nil.
	began func(*tar.Header) error
}

type inode struct{ dev, ino uint64 }

var errNotRegular = errors.New("not a regular file")

// kernelDirs are the directories of a running container in which the kernel shows its
// own files. They are empty in archives of what is around them, as in Docker.
var kernelDirs = []string{"dev", "proc", "sys"}

func newPacker(ctx context.Context, files *Files, w io.Writer) (*packer, error) {
	var st unix.Stat_t
	if err := unix.Fstat(int(files.root.Fd()), &st); err != nil {
		return nil, &fs.PathError{Op: "stat", Path: "/", Err: err}
	}
	return &packer{
		tw: tar.NewWriter(ctxWriter{ctx, w}), links: map[inode]string{}, buf: make([]byte, 128<<10),
		files: files, dev: uint64(st.Dev),
	}, nil
}

// Archive writes the file or directory at a path, with everything in it, as a tar
// archive. Its names begin with the last element of the path.
func (f *Files) Archive(ctx context.Context, p string, w io.Writer) error {
	r := parseRequest(p)
	name, err := f.locate(r)
	if err != nil {
		return err
	}
	pack, err := newPacker(ctx, f, w)
	if err != nil {
		return err
	}
	if r.isDir {
		dir, err := f.openDir(name)
		if err != nil {
			return err
		}
		defer dir.Close()
		if err := pack.directory(dir, name, r.base); err != nil {
			return err
		}
		return pack.tw.Close()
	}
	parent, err := f.openDir(path.Dir(name))
	if err != nil {
		return err
	}
	defer parent.Close()
	if err := pack.add(parent, path.Base(name), name, r.base); err != nil {
		return err
	}
	return pack.tw.Close()
}

// Export writes everything below the root as a tar archive, except what is mounted
// there.
func (f *Files) Export(ctx context.Context, w io.Writer) error {
	pack, err := newPacker(ctx, f, w)
	if err != nil {
		return err
	}
	pack.own = true
	root, err := f.openDir(".")
	if err != nil {
		return err
	}
	defer root.Close()
	if err := pack.entries(root, "", ""); err != nil {
		return err
	}
	return pack.tw.Close()
}

// add writes the file base of dir. name is its name in the container's root, shown
// the one in the archive.
func (p *packer) add(dir *os.File, base, name, shown string) error {
	if m, ok := p.files.mountAt(name); ok {
		parent, err := os.Open(filepath.Dir(m.Source))
		if err != nil {
			return err
		}
		defer parent.Close()
		dir, base = parent, filepath.Base(m.Source)
	}
	var st unix.Stat_t
	if err := unix.Fstatat(int(dir.Fd()), base, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &fs.PathError{Op: "lstat", Path: "/" + name, Err: err}
	}
	kind := uint32(st.Mode) & unix.S_IFMT
	switch kind {
	case unix.S_IFSOCK:
		return nil
	case unix.S_IFDIR:
		sub, err := openSubdir(dir, base, name)
		if err != nil {
			return err
		}
		defer sub.Close()
		if mounted := uint64(st.Dev) != p.dev; mounted && (p.own || slices.Contains(kernelDirs, name)) {
			return p.directoryEntry(sub, shown)
		}
		return p.directory(sub, name, shown)
	}
	hdr := header(&st, shown)
	if first, ok := p.links[inodeOf(&st)]; ok && st.Nlink > 1 {
		hdr.Typeflag, hdr.Linkname, hdr.Size = tar.TypeLink, first, 0
		return p.writeHeader(hdr)
	}
	if kind == unix.S_IFREG {
		return p.regular(dir, base, name, shown)
	}
	if kind == unix.S_IFLNK {
		target, err := Readlink(dir, base)
		if err != nil {
			return &fs.PathError{Op: "readlink", Path: "/" + name, Err: err}
		}
		hdr.Linkname = target
	}
	p.remember(&st, shown)
	return p.writeHeader(hdr)
}

func (p *packer) writeHeader(hdr *tar.Header) error {
	err := p.tw.WriteHeader(hdr)
	if err == nil && p.began != nil {
		err = p.began(hdr)
	}
	return err
}

func (p *packer) remember(st *unix.Stat_t, shown string) {
	if st.Nlink > 1 {
		p.links[inodeOf(st)] = shown
	}
}

func inodeOf(st *unix.Stat_t) inode { return inode{uint64(st.Dev), st.Ino} }

// regular writes a regular file. Its size is that at the beginning, even if it
// changes meanwhile.
func (p *packer) regular(dir *os.File, base, name, shown string) error {
	open := OpenRegular
	if p.still { // add has seen that it is a regular file
		open = openStill
	}
	file, err := open(dir, base)
	if err != nil {
		return &fs.PathError{Op: "open", Path: "/" + name, Err: err}
	}
	defer file.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return &fs.PathError{Op: "stat", Path: "/" + name, Err: err}
	}
	hdr := header(&st, shown)
	if err := addXattrs(hdr, file); err != nil {
		return err
	}
	p.remember(&st, shown)
	if err := p.writeHeader(hdr); err != nil {
		return err
	}
	written, err := io.CopyBuffer(struct{ io.Writer }{p.tw}, io.LimitReader(file, st.Size), p.buf)
	if err != nil {
		return err
	}
	_, err = io.CopyBuffer(struct{ io.Writer }{p.tw}, io.LimitReader(zeros{}, st.Size-written), p.buf)
	return err
}

// openStill opens what is known to be a regular file, in a tree that nothing changes.
func openStill(dir *os.File, base string) (*os.File, error) {
	fd, err := unix.Openat(int(dir.Fd()), base, unix.O_RDONLY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), base), nil
}

// zeros reads as an endless sequence of NUL bytes, which stand for the end of a file
// that became shorter.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// directory writes an open directory with everything in it.
func (p *packer) directory(dir *os.File, name, shown string) error {
	if err := p.directoryEntry(dir, shown); err != nil || p.flat {
		return err
	}
	return p.entries(dir, name, strings.TrimSuffix(shown, "/")+"/")
}

// directoryEntry writes the entry for a directory alone.
func (p *packer) directoryEntry(dir *os.File, shown string) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return &fs.PathError{Op: "stat", Path: dir.Name(), Err: err}
	}
	shown = strings.TrimSuffix(shown, "/")
	hdr := header(&st, shown+"/")
	if at, ok := p.times[shown]; ok {
		hdr.ModTime = at
	}
	if err := addXattrs(hdr, dir); err != nil {
		return err
	}
	return p.writeHeader(hdr)
}

// entries writes what is in a directory, in the order of the names.
func (p *packer) entries(dir *os.File, name, prefix string) error {
	names, err := readNames(dir)
	if err != nil {
		return err
	}
	for _, n := range names {
		err := p.add(dir, n, path.Join(name, n), prefix+n)
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted meanwhile
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// header returns the entry of a file without its link target and attributes. It
// depends on nothing but the file, so that equal files make equal archives.
func header(st *unix.Stat_t, name string) *tar.Header {
	hdr := &tar.Header{Name: name, Mode: int64(st.Mode) & 0o7777, Uid: int(st.Uid), Gid: int(st.Gid), ModTime: time.Unix(int64(st.Mtim.Sec), 0)}
	switch uint32(st.Mode) & unix.S_IFMT {
	case unix.S_IFDIR:
		hdr.Typeflag = tar.TypeDir
	case unix.S_IFLNK:
		hdr.Typeflag = tar.TypeSymlink
	case unix.S_IFIFO:
		hdr.Typeflag = tar.TypeFifo
	case unix.S_IFCHR, unix.S_IFBLK:
		hdr.Typeflag = tar.TypeChar
		if uint32(st.Mode)&unix.S_IFMT == unix.S_IFBLK {
			hdr.Typeflag = tar.TypeBlock
		}
		dev := uint64(st.Rdev)
		hdr.Devmajor, hdr.Devminor = int64(unix.Major(dev)), int64(unix.Minor(dev))
	default:
		hdr.Typeflag, hdr.Size = tar.TypeReg, st.Size
	}
	return hdr
}

// xattrRecord begins the PAX records of extended attributes.
const xattrRecord = "SCHILY.xattr."

// addXattrs adds a file's extended attributes to its header: those of users, and
// capabilities. Others belong to this host.
func addXattrs(hdr *tar.Header, file *os.File) error {
	xattrs, err := ReadXattrs(file)
	if err != nil {
		return err
	}
	for name, value := range xattrs {
		if name != "security.capability" && (!strings.HasPrefix(name, "user.") || strings.HasPrefix(name, "user.overlay.")) {
			continue
		}
		if hdr.PAXRecords == nil {
			hdr.PAXRecords = map[string]string{}
		}
		hdr.PAXRecords[xattrRecord+name] = string(value)
	}
	return nil
}

// ctxWriter fails with the context's error once the context is done.
type ctxWriter struct {
	ctx context.Context
	w   io.Writer
}

func (c ctxWriter) Write(p []byte) (int, error) {
	if err := c.ctx.Err(); err != nil {
		return 0, err
	}
	return c.w.Write(p)
}
