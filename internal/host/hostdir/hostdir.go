// SPDX-License-Identifier: BSD-2-Clause

// Package hostdir finds out what the source of a bind mount is. A spec does not say whether a path is
// a database's directory, a configuration file or a mount of a file server: only the node can tell.
package hostdir

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"satld/internal/host/mounttable"
)

// Kind is what a path leads to. Its values are stored, and sent between nodes.
type Kind int

// The kinds of paths.
const (
	Unknown Kind = iota // its file system has not answered
	Missing
	File   // or a socket or a device
	Empty  // a directory of this machine without entries
	Filled // a directory of this machine with entries
	Remote // a directory on a file server
)

// Local reports whether the path is a directory of this machine.
func (k Kind) Local() bool { return k == Empty || k == Filled }

// Directory reports whether the path is a directory.
func (k Kind) Directory() bool { return k.Local() || k == Remote }

// Info describes a path.
type Info struct {
	Kind  Kind
	Inode string `json:",omitempty"` // identifies a local directory or regular file until the machine restarts
	Disk  bool   `json:",omitempty"` // the directory is the root of a local file system, such as a ZFS dataset
	Mount string `json:",omitempty"` // the nearest mount point above a directory or a missing path, except for "/"
	// Digest is that of a local file's content, if the file is small and has not just changed. Only Survey sets it.
	Digest string `json:",omitempty"`

	Resolved string `json:"-"` // where the path leads, if it has symbolic links
}

// Bare reports whether the path is what a disk leaves behind when it is not mounted.
func (i Info) Bare() bool { return i.Kind == Empty && !i.Disk }

// LocalFile reports whether the path is a regular file of this machine.
func (i Info) LocalFile() bool { return i.Kind == File && i.Inode != "" }

// Unmounted reports whether a path lacks its data because nothing is mounted at disk, which is the path or one above it.
func (i Info) Unmounted(source, disk string) bool {
	if disk == source {
		return i.Kind == Missing || i.Bare()
	}
	return i.Kind == Missing && disk != "" && below(source, disk) && !below(i.Mount, disk)
}

// What an operator can do if a directory with data is not there.
const (
	AdviceIfMissing   = "mount its disk or restore it. To start without the data, create the directory"
	AdviceIfUnmounted = "its disk or dataset is not mounted. Mount it, or restore the files. To start without the data, put any file into the directory"
)

// Temporary reports whether a restart of the machine may remove a clean path.
func Temporary(source string) bool { return below(source, "/tmp", "/dev/shm") }

func below(source string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return mounttable.IsBelow(dir, source) })
}

// inspectTimeout limits the wait for file systems. That of a lost file server never answers.
const inspectTimeout = 2 * time.Second

// Inspector inspects paths. Its zero value is ready for use.
type Inspector struct {
	busy  sync.Map // paths whose last inspection has not returned
	files sync.Map // has a fileVersion for each file that Survey has seen
}

// Inspect describes paths. Those that fail or take too long are Unknown.
func (in *Inspector) Inspect(ctx context.Context, paths []string) map[string]Info {
	return in.each(ctx, paths, func(source string) Info {
		info := inspect(source)
		if resolved, err := filepath.EvalSymlinks(source); err == nil && resolved != source { // Kind tells of an error
			info.Resolved = resolved
		}
		return info
	})
}

func (in *Inspector) each(ctx context.Context, paths []string, inspect func(string) Info) map[string]Info {
	ctx, cancel := context.WithTimeout(ctx, inspectTimeout)
	defer cancel()
	type result struct {
		path string
		info Info
	}
	results, begun := make(chan result, len(paths)), 0
	for _, p := range paths {
		if _, hangs := in.busy.LoadOrStore(p, true); hangs {
			continue
		}
		begun++
		go func() {
			info := inspect(p)
			in.busy.Delete(p)
			results <- result{p, info}
		}()
	}
	found := make(map[string]Info, begun)
	for range begun {
		select {
		case r := <-results:
			found[r.path] = r.info
		case <-ctx.Done():
			return found
		}
	}
	return found
}

func inspect(source string) Info {
	var st syscall.Stat_t
	err := syscall.Stat(source, &st)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return Info{Kind: Missing, Mount: mountAbove(source)}
	case err != nil:
		return Info{Kind: Unknown}
	case st.Mode&syscall.S_IFMT != syscall.S_IFDIR && st.Mode&syscall.S_IFMT != syscall.S_IFREG:
		return Info{Kind: File}
	}
	remote, err := onFileServer(source)
	if err != nil {
		return Info{Kind: Unknown}
	}
	inode, isFile := fmt.Sprintf("%d:%d", st.Dev, st.Ino), st.Mode&syscall.S_IFMT == syscall.S_IFREG
	switch {
	case isFile && remote:
		return Info{Kind: File}
	case isFile:
		return Info{Kind: File, Inode: inode}
	case remote:
		return Info{Kind: Remote}
	}
	var parent syscall.Stat_t
	if err := syscall.Stat(source+"/..", &parent); err != nil { // not cleaned, because source may be a link
		return Info{Kind: Unknown}
	}
	info := Info{Kind: Filled, Inode: inode, Disk: st.Dev != parent.Dev, Mount: mountAbove(source)}
	if isEmpty(source) {
		info.Kind = Empty
	}
	return info
}

// mountAbove returns Info.Mount.
func mountAbove(source string) string {
	for dir := path.Dir(source); dir != path.Dir(dir); dir = path.Dir(dir) {
		var own, parent syscall.Stat_t
		exists := syscall.Stat(dir, &own) == nil && syscall.Stat(path.Dir(dir), &parent) == nil
		if exists && own.Dev != parent.Dev {
			return dir
		}
	}
	return ""
}

// isEmpty reports whether a directory is known to have no entries.
func isEmpty(dir string) bool {
	f, err := os.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	_, err = f.Readdirnames(1)
	return errors.Is(err, io.EOF)
}
