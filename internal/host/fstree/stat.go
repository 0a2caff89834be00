// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"io"
	"io/fs"
	"os"
	"path"
	"time"

	containertypes "github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"
)

// Stat describes the file or directory at a path, as `docker cp` needs it. Without a
// slash at the end of the path, it describes a symbolic link and not its target.
func (f *Files) Stat(p string) (containertypes.PathStat, error) {
	r := parseRequest(p)
	name, err := f.locate(r)
	if err != nil {
		return containertypes.PathStat{}, err
	}
	st, err := f.state(name)
	if err != nil {
		return containertypes.PathStat{}, err
	}
	out := containertypes.PathStat{Name: r.base, Size: st.Size, Mode: fileModeOf(uint32(st.Mode)), Mtime: time.Unix(st.Mtim.Unix())}
	if out.Mode&fs.ModeSymlink != 0 {
		target, err := f.resolve(name, ifMissingKeep)
		if err != nil {
			return containertypes.PathStat{}, err
		}
		out.LinkTarget = path.Join("/", target)
	}
	return out, nil
}

// state returns the state of the file with a resolved name.
func (f *Files) state(name string) (st unix.Stat_t, err error) {
	dir, err := f.openDir(path.Dir(name))
	if err != nil {
		return st, err
	}
	defer dir.Close()
	return f.lstat(dir, path.Base(name), name)
}

// Open opens a regular file, and follows links within the root.
func (f *Files) Open(p string) (io.ReadCloser, error) {
	name, err := f.resolve(p, ifMissingFail)
	if err != nil {
		return nil, err
	}
	if m, ok := f.mountAt(name); ok {
		return os.Open(m.Source)
	}
	dir, err := f.openDir(path.Dir(name))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return OpenRegular(dir, path.Base(name))
}

// fileModeOf translates the mode of stat(2). A tar header has the same bits, also for the kind of file.
func fileModeOf(mode uint32) fs.FileMode { return (&tar.Header{Mode: int64(mode)}).FileInfo().Mode() }
