// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/mounttable"
)

// CheckFile is called by CopyFiles when a file is open, before it is copied, and reports whether to
// copy it. st is nil if the file is gone, or can only be reached through a link.
type CheckFile func(name string, st *unix.Stat_t) (bool, error)

// CopyFiles copies the named files from one directory to another: with owners, modes, times,
// extended attributes, hard links and holes, and without using more space where the file system can
// share blocks. Sockets are left out.
//
// Parents come before what is in them, and "." stands for the attributes of the directory itself.
// An existing file is replaced, and an existing directory keeps what is in it.
//
// Containers may change both directories meanwhile: no link is followed, and everything is done
// relative to an open directory. If check is nil, everything is copied, and a missing file is an
// error.
func CopyFiles(ctx context.Context, from, to *os.File, names []string, check CheckFile) error {
	c := &treeCopy{from: from, to: to, checkFile: check, links: make(map[uint64]string)}
	defer c.leave(0)
	return c.all(ctx, names)
}

// Copy copies everything in the directory from, which nothing changes meanwhile, and its own
// attributes to the directory to. See CopyFiles.
func Copy(ctx context.Context, from string, to *os.File) error {
	return copyAll(ctx, from, to, false)
}

// Apply copies an unpacked layer over the root in the directory to, which nothing else uses, and deletes what
// the layer's whiteouts hide there. It understands both formats. The root keeps its own attributes.
func Apply(ctx context.Context, layer, to string) error {
	root, err := os.Open(to)
	if err != nil {
		return err
	}
	defer root.Close()
	return copyAll(ctx, layer, root, true)
}

func copyAll(ctx context.Context, from string, to *os.File, layer bool) error {
	top, err := os.Open(from)
	if err != nil {
		return err
	}
	defer top.Close()
	c := &treeCopy{from: top, to: to, layer: layer, links: make(map[uint64]string)}
	if err := c.tree(ctx, parent{".", top, to}); err != nil || layer {
		return err
	}
	return c.directory(".")
}

// treeCopy is a call of CopyFiles, Copy or Apply.
type treeCopy struct {
	from, to  *os.File
	checkFile CheckFile
	layer     bool              // from has whiteouts, and replaces anything
	parents   []parent          // the directories of the last file, the outermost first
	links     map[uint64]string // copied files with several names, by inode
}

// parent is a directory that is open on both sides.
type parent struct {
	name     string
	from, to *os.File
}

// tree copies everything in a directory.
func (c *treeCopy) tree(ctx context.Context, dir parent) error {
	if c.layer {
		if err := applyWhiteouts(dir, path.Join(c.from.Name(), dir.name)); err != nil {
			return fmt.Errorf("copy %s: %w", dir.name, err)
		}
	}
	return List(ctx, dir.from, dir.name, func(e *Entry) (err error) {
		switch {
		case c.layer && strings.HasPrefix(e.Base, WhiteoutPrefix):
		case c.layer && isWhiteout(&e.Stat_t):
			err = removeAt(dir.to, e.Base)
		case e.Sub == nil:
			err = c.file(ctx, dir, e.Base, e.Name, &e.Stat_t)
		default:
			sub := parent{name: e.Name, from: e.Sub}
			if sub.to, err = c.subdir(dir.to, e.Base, e.Name); err != nil {
				break
			}
			defer sub.to.Close()
			if err := c.tree(ctx, sub); err != nil {
				return err
			}
			err = c.attributes(sub.to, sub.from, sub.to, ".", &e.Stat_t)
		}
		if err != nil {
			return fmt.Errorf("copy %s: %w", e.Name, err)
		}
		return nil
	})
}

// subdir opens a directory of the copy, and creates it if it is missing.
func (c *treeCopy) subdir(dir *os.File, base, name string) (*os.File, error) {
	sub, err := openSubdir(dir, base, name)
	switch {
	case (c.layer || c.checkFile != nil) && notDirectory(err): // a link of a lower layer, or a file that has become a directory
		err = removeAt(dir, base)
	case errors.Is(err, fs.ErrNotExist):
		err = nil
	default:
		return sub, err
	}
	if err == nil {
		err = unix.Mkdirat(int(dir.Fd()), base, 0o700)
	}
	if err != nil {
		return nil, err
	}
	return openSubdir(dir, base, name)
}

func (c *treeCopy) all(ctx context.Context, names []string) error {
	var dirs []string
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		isDir, err := c.entry(ctx, name)
		if err != nil {
			return fmt.Errorf("copy %s: %w", name, err)
		}
		if isDir {
			dirs = append(dirs, name)
		}
	}
	// Last, because each new entry changes the time of its directory.
	for i := len(dirs) - 1; i >= 0; i-- {
		if err := c.directory(dirs[i]); err != nil {
			return fmt.Errorf("copy %s: %w", dirs[i], err)
		}
	}
	return nil
}

func (c *treeCopy) leave(depth int) {
	for _, p := range c.parents[depth:] {
		p.from.Close()
		p.to.Close()
	}
	c.parents = c.parents[:depth]
}

// enter opens a directory on both sides, and creates it in the copy if it is missing. fromErr is an
// error of the original.
func (c *treeCopy) enter(name string) (p parent, fromErr, err error) {
	if name == "." {
		return parent{".", c.from, c.to}, nil, nil
	}
	depth := len(c.parents)
	for depth > 0 && !mounttable.IsBelow(c.parents[depth-1].name, name) {
		depth--
	}
	c.leave(depth)
	p, rest := parent{".", c.from, c.to}, name
	if depth > 0 {
		p = c.parents[depth-1]
		rest = strings.TrimPrefix(name[len(p.name):], "/")
	}
	for rest != "" {
		var base string
		base, rest, _ = strings.Cut(rest, "/")
		at := path.Join(p.name, base)
		from, err := openSubdir(p.from, base, at)
		if err != nil {
			return p, err, nil
		}
		to, err := c.subdir(p.to, base, at)
		if err != nil {
			from.Close()
			return p, nil, err
		}
		p = parent{at, from, to}
		c.parents = append(c.parents, p)
	}
	return p, nil, nil
}

// check calls checkFile for a file that was found, or for one that vanished with an error.
func (c *treeCopy) check(name string, st *unix.Stat_t, err error) (bool, error) {
	switch {
	case err != nil && !Vanished(err):
		return false, err
	case c.checkFile == nil:
		return true, err
	case err != nil:
		return c.checkFile(name, nil)
	}
	return c.checkFile(name, st)
}

// entry copies a file, or creates a directory, which gets its attributes later.
func (c *treeCopy) entry(ctx context.Context, name string) (isDir bool, err error) {
	if name == "." {
		return true, nil
	}
	dir, fromErr, err := c.enter(path.Dir(name))
	if err != nil {
		return false, err
	}
	base := path.Base(name)
	var st unix.Stat_t
	if fromErr == nil {
		fromErr = unix.Fstatat(int(dir.from.Fd()), base, &st, unix.AT_SYMLINK_NOFOLLOW)
	}
	if fromErr != nil {
		_, err := c.check(name, nil, fromErr)
		return false, err
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		_, fromErr, err := c.enter(name)
		if err == nil && fromErr != nil {
			_, err = c.check(name, nil, fromErr)
		}
		return fromErr == nil, err
	}
	return false, c.file(ctx, dir, base, name, &st)
}

// file copies anything but a directory.
func (c *treeCopy) file(ctx context.Context, dir parent, base, name string, st *unix.Stat_t) (err error) {
	if err := removeAt(dir.to, base); err != nil {
		return err
	}
	if first, ok := c.links[st.Ino]; ok && st.Nlink > 1 {
		if ok, err := c.check(name, st, nil); !ok || err != nil {
			return err
		}
		return c.link(first, dir.to, base)
	}
	var copied bool
	if st.Mode&unix.S_IFMT == unix.S_IFREG {
		copied, err = c.regular(ctx, dir, base, name)
	} else {
		copied, err = c.special(dir, base, name, st)
	}
	if copied && st.Nlink > 1 {
		c.links[st.Ino] = name
	}
	return err
}

// link gives a file that was copied another name.
func (c *treeCopy) link(first string, dir *os.File, base string) error {
	parent, err := (&Files{root: c.to}).openDir(path.Dir(first))
	if err != nil {
		return err
	}
	defer parent.Close()
	return unix.Linkat(int(parent.Fd()), path.Base(first), int(dir.Fd()), base, 0)
}

func (c *treeCopy) regular(ctx context.Context, dir parent, base, name string) (bool, error) {
	open := OpenRegular
	if c.layer {
		open = openStill
	}
	src, err := open(dir.from, base)
	var st unix.Stat_t
	if err == nil {
		defer src.Close()
		err = unix.Fstat(int(src.Fd()), &st)
	}
	if ok, err := c.check(name, &st, err); !ok || err != nil {
		return false, err
	}
	dst, err := createFile(int(dir.to.Fd()), base)
	if err != nil {
		return false, err
	}
	if err = copyContent(ctx, dst, src, st.Size); err == nil {
		err = c.attributes(dst, src, dir.to, base, &st)
	}
	return true, errors.Join(err, dst.Close())
}

// special copies a symbolic link, a device or a FIFO, but no socket: nothing listens on it.
func (c *treeCopy) special(dir parent, base, name string, st *unix.Stat_t) (copied bool, err error) {
	n := nodeOf(st)
	if st.Mode&unix.S_IFMT == unix.S_IFLNK {
		n.Target, err = Readlink(dir.from, base)
	}
	if ok, err := c.check(name, st, err); !ok || err != nil || st.Mode&unix.S_IFMT == unix.S_IFSOCK {
		return false, err
	}
	return true, n.Create(dir.to, base)
}

// directory copies the attributes of a directory.
func (c *treeCopy) directory(name string) error {
	p, fromErr, err := c.enter(name)
	if err != nil {
		return err
	}
	var st unix.Stat_t
	if fromErr == nil {
		fromErr = unix.Fstat(int(p.from.Fd()), &st)
	}
	if ok, err := c.check(name, &st, fromErr); !ok || err != nil {
		return err
	}
	return c.attributes(p.to, p.from, p.to, ".", &st)
}

// attributes copies the attributes of an open file to another one, which is called base in dir.
func (c *treeCopy) attributes(to, from, dir *os.File, base string, st *unix.Stat_t) error {
	xattrs, err := ReadXattrs(from)
	if err != nil {
		return err
	}
	return nodeOf(st).Set(to, dir, base, func() error {
		if !c.layer {
			return WriteXattrs(to, xattrs, false)
		}
		maps.DeleteFunc(xattrs, func(name string, _ []byte) bool { return strings.HasPrefix(name, "trusted.overlay.") })
		return changeXattrs(to, nil, xattrs, false) // a directory keeps those of lower layers
	})
}
