// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// Stack is the unpacked layers of an image, lowest first. It reads their files without a mount. Its methods follow
// no links: a path that leads through one does not exist.
type Stack []string

// Lstat returns the mode of a file, and its target if it is a link.
func (s Stack) Lstat(name string) (mode fs.FileMode, link string, err error) {
	file, err := s.find(name)
	if err != nil {
		return 0, "", err
	}
	mode = fileModeOf(uint32(file.Mode)) //nolint:unconvert // it has 16 bits on FreeBSD
	if mode&fs.ModeSymlink != 0 {
		link, err = os.Readlink(file.path)
	}
	return mode, link, err
}

// Open opens a regular file.
func (s Stack) Open(name string) (*os.File, error) {
	file, err := s.find(name)
	if err != nil {
		return nil, err
	}
	if file.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	return os.Open(filepath.Clean(file.path))
}

func (s Stack) find(name string) (mergedFile, error) {
	root := mergedDir(slices.Clone(s))
	slices.Reverse(root)
	file, ok, err := root.lookup(strings.TrimPrefix(path.Join("/", name), "/"))
	if err == nil && !ok {
		err = &fs.PathError{Op: "lstat", Path: name, Err: fs.ErrNotExist}
	}
	return file, err
}
