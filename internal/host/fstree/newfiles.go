// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"satld/internal/host/program"
)

// FirstNew returns the path of a file or link below dir that old lacks, or has with another content. It returns "" if there is none.
func (s Stack) FirstNew(old Stack, dir string) (string, error) {
	if resolved, err := program.FollowLinks(dir, s.Lstat); err == nil { // else the image lacks the directory
		dir = resolved
	}
	now, err := s.find(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", err
	}
	was, err := old.find(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return firstNew(dir, now.dir, was.dir)
}

func firstNew(dir string, now, was mergedDir) (string, error) {
	if slices.Equal(now, was) { // the same layers make it up
		return "", nil
	}
	names, _, err := now.names()
	if err != nil {
		return "", err
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		file, exists, err := now.file(name)
		if err != nil {
			return "", err
		}
		if !exists { // a later layer has deleted it
			continue
		}
		earlier, existed, err := was.file(name)
		if err != nil {
			return "", err
		}
		if !existed {
			earlier = mergedFile{}
		}
		if found, err := newIn(path.Join(dir, name), file, earlier); found != "" || err != nil {
			return found, err
		}
	}
	return "", nil
}

// newIn is firstNew for one file of any type. earlier is zero if it did not exist.
func newIn(name string, file, earlier mergedFile) (string, error) {
	kind := file.Mode & unix.S_IFMT
	switch {
	case kind == unix.S_IFDIR:
		return firstNew(name, file.dir, earlier.dir)
	case file.path == earlier.path, kind != unix.S_IFREG && kind != unix.S_IFLNK:
		return "", nil
	case kind != earlier.Mode&unix.S_IFMT, file.Size != earlier.Size:
		return name, nil
	}
	read := checksum
	if kind == unix.S_IFLNK {
		read = os.Readlink
	}
	a, errA := read(file.path)
	b, errB := read(earlier.path)
	if err := errors.Join(errA, errB); err != nil || a == b {
		return "", err
	}
	return name, nil
}

func checksum(name string) (string, error) {
	f, err := os.Open(filepath.Clean(name))
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return string(sum.Sum(nil)), err
}
