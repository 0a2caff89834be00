// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"os"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sys/unix"

	"satld/internal/host/fstree"
)

// Tree is a directory to send.
type Tree struct {
	Path string
	// Settled is a time of the file system's clock, in nanoseconds, such that any later write sets
	// a file's ctime to that moment or a later one. 0 means that ctimes prove nothing, so that the
	// next pass reads every file.
	Settled int64
	// Flush, if it is set, is called for the regular file base in dir before its state st is used.
	// It updates st.
	Flush func(dir *os.File, base string, st *unix.Stat_t) error
}

// Source knows what the copy has. The zero value is for an empty copy.
type Source struct {
	copy      list
	outcome   outcome
	confirmed bool // nothing was sent since Confirm
}

// Confirm records whether everything that was sent since the last call has arrived. If not, the next
// pass assumes that any part of it may have.
func (s *Source) Confirm(complete bool) {
	if s.confirmed {
		return
	}
	s.outcome, s.confirmed = arrived, true
	if !complete {
		s.outcome = lost
	}
}

// Send writes what has changed in a tree since the last call, or since the same tree had an earlier
// state: several calls may follow each other in one pass.
func (s *Source) Send(ctx context.Context, tree Tree, w io.Writer) error {
	p := &pass{ctx: ctx, tree: tree, w: w, was: newCursor(s.copy, s.outcome), links: make(map[uint64]link), buf: make([]byte, blockSize)}
	err := p.run()
	s.outcome, s.confirmed = sent, false
	if err != nil {
		s.outcome = lost
		for ; p.was.ok; p.was.next() { // not reached: the copy still has them
			p.now.add(p.was.item)
		}
		err = fmt.Errorf("send %s: %w", tree.Path, err)
	}
	s.copy = p.now
	return err
}

// pass is a call of Send.
type pass struct {
	ctx   context.Context
	tree  Tree
	w     io.Writer
	was   *cursor // the copy so far
	now   list    // the copy after this pass
	links map[uint64]link
	buf   []byte
}

// link is a file with several names that this pass has met, by its first name.
type link struct {
	name  string
	isNew bool // in the copy
}

// seen is a file of the tree, and what the copy has under its name.
type seen struct {
	item
	st    unix.Stat_t
	old   item
	isNew bool // nothing in the copy can be used
}

func (p *pass) run() error {
	dir, err := os.Open(p.tree.Path)
	if err != nil {
		return err
	}
	defer dir.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return &os.PathError{Op: "stat", Path: dir.Name(), Err: err}
	}
	if !p.was.ok { // the copy is a directory, too
		p.was.item, p.was.ok = item{kind: byte(unix.S_IFDIR >> 12)}, true
	} else if p.was.item.kind == kindUnknown {
		p.was.item.kind = byte(unix.S_IFDIR >> 12)
	}
	return p.directory(dir, p.see("", &st))
}

// see compares the state of a file with that of the copy.
func (p *pass) see(name string, st *unix.Stat_t) *seen {
	f := &seen{item: item{name: name, kind: byte(kindOf(uint32(st.Mode)) >> 12)}, st: *st}
	if kindOf(uint32(st.Mode)) == unix.S_IFREG {
		f.size = st.Size
	}
	if p.settled(name, st) {
		f.stamp = stampOf(st)
	}
	if p.was.ok && p.was.item.name == name {
		f.old = p.was.item
		p.was.next()
	}
	return f
}

// settled reports whether any change of a file will show in its stamp.
func (p *pass) settled(name string, st *unix.Stat_t) bool {
	return st.Ctim.Nano() < p.tree.Settled && !fstree.HasUntimedXattrs(p.tree.Path+"/"+name)
}

// settle decides whether the file replaces what the copy has. It is called once the kind is final.
func (p *pass) settle(f *seen) {
	f.flags = f.old.flags &^ flagRemoved
	f.isNew = f.kind != f.old.kind || f.old.flags&flagRemoved != 0
	if f.isNew {
		f.flags, f.old = flagNew, item{}
		p.was.skipBelow(f.name)
	}
}

// unchanged reports whether the copy has the same attributes and content.
func (f *seen) unchanged() bool { return !f.isNew && f.stamp != 0 && f.stamp == f.old.stamp }

// stampOf identifies a file and its last change. Snapshots of a file system have equal stamps for
// equal files, so the device does not count.
func stampOf(st *unix.Stat_t) uint64 {
	var b [24]byte
	binary.LittleEndian.PutUint64(b[:], st.Ino)
	binary.LittleEndian.PutUint64(b[8:], uint64(st.Ctim.Nano()))
	binary.LittleEndian.PutUint64(b[16:], uint64(st.Size))
	return max(1, xxhash.Sum64(b[:]))
}

// directory sends an open directory.
func (p *pass) directory(dir *os.File, f *seen) error {
	p.settle(f)
	if !f.unchanged() {
		f.flags |= flagSent
	}
	p.now.add(f.item)
	if f.isNew {
		if err := p.entry(entry{Name: []byte(f.name), New: true, Mode: unix.S_IFDIR}); err != nil {
			return err
		}
	}
	renamed := false // entries of the copy were created or removed, which changes its time
	err := fstree.List(p.ctx, dir, f.name, func(e *fstree.Entry) error {
		isNew, err := p.file(e)
		renamed = renamed || isNew
		return err
	})
	if err != nil {
		return err
	}
	for p.was.ok && isBelow(f.name, p.was.item.name) {
		if err := p.remove(); err != nil {
			return err
		}
		renamed = true
	}
	if f.unchanged() && !renamed {
		return nil
	}
	return p.describe(f, dir)
}

// remove sends that the copy's current item no longer exists.
func (p *pass) remove() error {
	gone := p.was.item
	p.now.add(item{name: gone.name, kind: gone.kind, flags: flagRemoved})
	p.was.next()
	p.was.skipBelow(gone.name)
	if gone.flags&flagRemoved != 0 { // sent before
		return nil
	}
	return p.message(msgRemove, []byte(gone.name), nil)
}

// file sends a file of any kind. It reports whether entries of the copy's directory were
// created or removed.
func (p *pass) file(e *fstree.Entry) (renamed bool, err error) {
	for p.was.ok && before(p.was.item.name, e.Name) {
		if err := p.remove(); err != nil {
			return true, err
		}
		renamed = true
	}
	if e.Kind() == unix.S_IFREG && p.tree.Flush != nil {
		err = p.tree.Flush(e.Dir, e.Base, &e.Stat_t)
	}
	var f *seen
	switch {
	case e.Kind() == unix.S_IFSOCK, fstree.Vanished(err):
		return renamed, nil
	case err != nil:
		return renamed, &os.PathError{Op: "stat", Path: "/" + e.Name, Err: err}
	case e.Sub != nil:
		f = p.see(e.Name, &e.Stat_t)
		err = p.directory(e.Sub, f)
	default:
		f, err = p.leaf(e.Dir, e.Base, e.Name, &e.Stat_t)
	}
	return renamed || f != nil && f.isNew, err
}

// leaf sends anything but a directory.
func (p *pass) leaf(dir *os.File, base, name string, st *unix.Stat_t) (_ *seen, err error) {
	if first, ok := p.links[st.Ino]; ok && st.Nlink > 1 {
		f := p.see(name, st)
		f.kind, f.stamp = kindLink, max(1, xxhash.Sum64String(first.name))
		p.settle(f)
		if f.unchanged() && !first.isNew {
			p.now.add(f.item)
			return f, nil
		}
		f.isNew, f.flags = true, flagNew
		p.now.add(f.item)
		return f, p.entry(entry{Name: []byte(name), New: true, Link: []byte(first.name)})
	}
	var file *os.File
	var target string
	if kind := kindOf(uint32(st.Mode)); kind == unix.S_IFREG && !p.known(name, st) {
		if file, err = fstree.OpenRegular(dir, base); fstree.Vanished(err) {
			return nil, nil
		} else if err != nil {
			return nil, &os.PathError{Op: "open", Path: "/" + name, Err: err}
		}
		defer file.Close()
		if err := unix.Fstat(int(file.Fd()), st); err != nil {
			return nil, &os.PathError{Op: "stat", Path: "/" + name, Err: err}
		}
	} else if kind == unix.S_IFLNK {
		if target, err = fstree.Readlink(dir, base); fstree.Vanished(err) {
			return nil, nil
		} else if err != nil {
			return nil, &os.PathError{Op: "readlink", Path: "/" + name, Err: err}
		}
	}
	f := p.see(name, st)
	p.settle(f)
	switch {
	case f.unchanged():
		f.blocks = f.old.blocks
	case file != nil:
		f.flags |= flagSent
		if err = p.describe(f, file); err == nil {
			err = p.content(f, file)
		} else {
			f.blocks = within(f.old.blocks, f.size)
		}
	default:
		// Links and devices never change in place.
		f.isNew, f.flags = true, flagNew
		err = p.special(f, target)
	}
	p.now.add(f.item)
	if st.Nlink > 1 {
		p.links[st.Ino] = link{name, f.isNew}
	}
	return f, err
}

// known reports whether a file's state is that of the copy, without reading the file.
func (p *pass) known(name string, st *unix.Stat_t) bool {
	old := p.was.item
	return p.was.ok && old.name == name && old.kind == byte(unix.S_IFREG>>12) && old.flags&flagRemoved == 0 &&
		old.stamp != 0 && old.stamp == stampOf(st) && p.settled(name, st)
}

func attributes(f *seen) entry {
	st := &f.st
	return entry{
		Name: []byte(f.name), New: f.isNew, Mode: uint32(st.Mode), UID: st.Uid, GID: st.Gid, Times: [2]unix.Timespec{st.Atim, st.Mtim},
	}
}

// describe sends the attributes of an open file or directory.
func (p *pass) describe(f *seen, file *os.File) (err error) {
	e := attributes(f)
	if f.kind == byte(unix.S_IFDIR>>12) {
		e.New = false // it was announced before
	} else {
		e.Size, e.Keep = f.size, f.old.size
	}
	if e.Xattrs, err = fstree.ReadXattrs(file); err != nil {
		return err
	}
	return p.entry(e)
}

// isDevice reports whether a file has a device number. On FreeBSD, that of other files is arbitrary.
func isDevice(mode uint32) bool { return kindOf(mode) == unix.S_IFCHR || kindOf(mode) == unix.S_IFBLK }

func (p *pass) special(f *seen, target string) error {
	e := attributes(f)
	e.Target = []byte(target)
	if dev := uint64(f.st.Rdev); isDevice(uint32(f.st.Mode)) {
		e.Device = [2]uint32{unix.Major(dev), unix.Minor(dev)}
	}
	return p.entry(e)
}
