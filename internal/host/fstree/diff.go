// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"context"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
)

// ChangeKind is what happened to a file. Its values are those of Docker's API.
type ChangeKind uint8

// The kinds of changes.
const (
	Modified ChangeKind = iota
	Added
	Deleted
)

// Change is a difference between a container's root and its image.
type Change struct {
	Path string // absolute
	Kind ChangeKind
}

// Source is where a container's changes can be read.
type Source struct {
	Dir string
	// Upper says that Dir contains only changed files and deletions, as the upper
	// directory of an overlay. Otherwise it is the whole root.
	Upper bool
}

// Diff is how a root differs from a stack of layers, and so what a new layer on top of them consists of.
type Diff struct {
	// Changes has parents before what they contain, and is otherwise in the order of names. As in Docker,
	// a directory counts as changed if something was added to it or deleted from it.
	Changes []Change

	source Source
	layers mergedDir
	dev    uint64               // of the source: other file systems are mounts
	times  map[string]time.Time // replace those of directories, by name

	// An upper directory has these besides changes.
	emptyDirs []string // each after those in it
	other     bool     // something that cannot be deleted without changing the root
}

// Compare finds the changes in source in relation to unpacked layers, lowest first.
func Compare(ctx context.Context, source Source, layers []string) (d *Diff, err error) {
	var st unix.Stat_t
	if err := unix.Lstat(source.Dir, &st); err != nil {
		return nil, &os.PathError{Op: "lstat", Path: source.Dir, Err: err}
	}
	d = &Diff{source: source, layers: slices.Clone(layers), dev: uint64(st.Dev)}
	slices.Reverse(d.layers)
	d.Changes, _, err = d.directory(ctx, "", d.layers, !source.Upper)
	return d, err
}

// directory compares a directory with that of the image. whole says that everything is
// listed in the source, so that what is not there was deleted. members reports whether
// anything was added or deleted directly in it.
func (d *Diff) directory(ctx context.Context, name string, old mergedDir, whole bool) (changes []Change, members bool, err error) {
	if err := ctx.Err(); err != nil {
		return nil, false, err
	}
	entries, err := os.ReadDir(filepath.Join(d.source.Dir, name))
	if err != nil {
		return nil, false, err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	var layers map[string]mergedDir
	if whole {
		var more []string
		if more, layers, err = old.names(); err != nil {
			return nil, false, err
		}
		names = append(names, more...)
		slices.Sort(names)
		names = slices.Compact(names)
	}
	for _, n := range names {
		if whole {
			old = layers[n] // instead of looking for each file in every layer
		}
		found, err := d.entry(ctx, path.Join(name, n), n, old, whole)
		if err != nil {
			return nil, false, err
		}
		if len(found) > 0 && found[0].Path == "/"+path.Join(name, n) && found[0].Kind != Modified {
			members = true
		}
		changes = append(changes, found...)
	}
	return changes, members, nil
}

// entry compares one file with that of the image.
func (d *Diff) entry(ctx context.Context, name, base string, old mergedDir, whole bool) ([]Change, error) {
	was, existed, err := old.file(base)
	if err != nil {
		return nil, err
	}
	var st unix.Stat_t
	p := filepath.Join(d.source.Dir, name)
	err = unix.Lstat(p, &st)
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return nil, &os.PathError{Op: "lstat", Path: p, Err: err}
	}
	if err != nil || d.source.Upper && isWhiteout(&st) {
		if !existed {
			d.other = true
			return nil, nil
		}
		return []Change{{"/" + name, Deleted}}, nil
	}
	isDir := uint32(st.Mode)&unix.S_IFMT == unix.S_IFDIR
	if uint32(st.Mode)&unix.S_IFMT == unix.S_IFSOCK {
		d.other = true // not part of layers
	}
	if uint64(st.Dev) != d.dev && (isDir || platform.OS == "freebsd") { // files of an overlay have several devices
		if existed {
			d.other = true
			return nil, nil // hidden by a mount
		}
		isDir = false // its content is not the container's
	}
	if slices.Contains(startFiles, name) {
		isLink := uint32(st.Mode)&unix.S_IFMT == unix.S_IFLNK
		if !existed && !isDir && (isLink || st.Size == 0) {
			d.other = true
			return nil, nil
		}
		if !existed {
			existed, was.Stat_t = true, st
		}
		was.Mtim = st.Mtim
	}
	kind, isChanged := Added, true
	if existed {
		kind = Modified
		// A file in an upper directory was written to. A directory may only lead to one.
		isChanged = !isDir && d.source.Upper || differs(&st, &was.Stat_t)
	}
	var within []Change
	if isDir {
		var members bool
		if isOpaque(p) {
			whole = true
			d.other = d.other || existed // a layer names what it deletes
		}
		if within, members, err = d.directory(ctx, name, was.dir, whole); err != nil {
			return nil, err
		}
		// Docker creates the start files in a layer of their own, so it counts their
		// directory as changed with any file in it.
		isChanged = isChanged || members || len(within) > 0 && slices.Contains(startFiles, name)
	}
	if !isChanged {
		if len(within) == 0 {
			d.emptyDirs = append(d.emptyDirs, name)
		}
		return within, nil
	}
	return append([]Change{{"/" + name, kind}}, within...), nil
}

// differs reports whether a file is another one than in the image. Sizes of
// directories depend on the file system, and so do device numbers of files that are no devices.
func differs(now, was *unix.Stat_t) bool {
	kind := uint32(now.Mode) & unix.S_IFMT
	isDevice := kind == unix.S_IFCHR || kind == unix.S_IFBLK
	return now.Mode != was.Mode || now.Uid != was.Uid || now.Gid != was.Gid || isDevice && now.Rdev != was.Rdev ||
		now.Mtim != was.Mtim || kind != unix.S_IFDIR && now.Size != was.Size
}

// startFiles are created by the start of a container, mostly as mount points, unless
// its image has them. That is no change, and neither is the time of their directories.
var startFiles = []string{".dockerenv", "dev", "dev/console", "dev/pts", "dev/shm", "etc", "etc/hostname", "etc/hosts", "etc/mtab", "etc/resolv.conf", "proc", "sys"}
