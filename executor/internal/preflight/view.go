// SPDX-License-Identifier: BSD-2-Clause

package preflight

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"satld/internal/host/fstree"
	"satld/internal/host/mounttable"
	"satld/internal/host/program"
)

// errUnknown is the error for a file in a mount whose content is not known yet.
var errUnknown = errors.ErrUnsupported

// layer is the root of a container, or a mount.
type layer struct {
	target   string // without links
	mode     fs.FileMode
	source   string // on the host; "" for a secret, or a directory of unknown content
	name     string // its source as requested, also if that is missing
	data     []byte // of a secret
	readOnly bool
}

// view has the files that a container would see: later layers cover earlier ones. Unlike fstree.Files, it creates
// no mount points, which may lie in another task's data. It implements program.Files.
type view []layer

// at returns the layer with a path that has no links, and the path within that.
func (v view) at(name string) (l layer, inside string) {
	for _, l = range slices.Backward(v) {
		if mounttable.IsBelow(l.target, name) {
			break
		}
	}
	return l, path.Join(".", strings.TrimPrefix(name, l.target))
}

// lstat returns the mode of a file whose parents are no links, and its target if it is one.
func (v view) lstat(name string) (mode fs.FileMode, link string, err error) {
	l, inside := v.at(name)
	switch {
	case inside == ".":
		return l.mode, "", nil
	case !l.mode.IsDir():
		return 0, "", syscall.ENOTDIR
	case l.source == "":
		return 0, "", errUnknown
	}
	root, err := os.OpenRoot(l.source)
	if err != nil {
		return 0, "", errUnknown
	}
	defer root.Close()
	st, err := root.Lstat(inside)
	if err != nil {
		return 0, "", err
	}
	if st.Mode()&fs.ModeSymlink != 0 {
		link, err = root.Readlink(inside)
	}
	return st.Mode(), link, err
}

func (v view) resolve(name string) (string, error) { return program.FollowLinks(name, v.lstat) }

// Mode implements program.Files.
func (v view) Mode(name string) (fs.FileMode, error) {
	name, err := v.resolve(name)
	if err != nil {
		return 0, err
	}
	mode, _, err := v.lstat(name)
	return mode, err
}

// Open implements program.Files.
func (v view) Open(name string) (io.ReadCloser, error) {
	name, err := v.resolve(name)
	if err != nil {
		return nil, err
	}
	l, inside := v.at(name)
	if l.source == "" {
		return io.NopCloser(bytes.NewReader(l.data)), nil
	}
	source, err := os.Open(l.source)
	if err != nil || inside == "." {
		return source, err
	}
	files, err := fstree.OpenFiles(source, true, nil)
	if err != nil {
		return nil, err
	}
	defer files.Close()
	return files.Open(inside)
}
