// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"satld/internal/host/fstree"
)

// These directories exist in a volume only while it is being filled. The copy is renamed when
// it is complete, and its content then moved to the volume, so that a killed daemon leaves
// nothing that looks like data. The next container finishes a complete copy, whatever its image is.
const (
	partialName  = ".satl-partial"
	completeName = ".satl-complete"
)

// Fill copies a directory of a container's image to a volume that is mounted and empty, or to a
// subpath of it. from returns the directory, or "" if there is none; it is called only if
// something is to be copied. As in Docker, the volume also gets the directory's owner and mode.
// If Fill fails, the volume is still empty.
func (s *Store) Fill(ctx context.Context, name, subpath string, from func() (string, error)) (err error) {
	unlock, err := s.busy.LockContext(ctx, name)
	if err != nil {
		return err
	}
	defer unlock()
	to, top := s.data(name), properties{uid: -1, gid: -1}
	if e := s.get(name); e != nil && subpath == "" {
		top = e.properties
	}
	if subpath != "" {
		path, release, err := s.Subpath(name, subpath)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the start of the container reports that
		}
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, release()) }()
		if err := finishFill(ctx, path, top); err != nil {
			return err
		}
		to = path
	}
	if empty, err := vacant(to); err != nil || !empty {
		return err
	}
	dir, err := from()
	if err != nil || dir == "" {
		return err
	}
	if err := fill(ctx, to, dir, top); err != nil {
		return fmt.Errorf("fill volume %s from the image: %w", name, err)
	}
	return nil
}

// vacant reports whether a directory has no data, or only a part of what Fill has copied. A link
// with the name of such a part comes from a container, and is data.
func vacant(dir string) (bool, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if e.Name() != partialName || !e.IsDir() {
			return false, nil
		}
	}
	return true, nil
}

// fill copies the directory from to the vacant directory dir. A running container may have the
// same volume, and replace anything in it by a link to the host's files, so nothing here follows one.
// The volume gets the owner and the mode of from, unless its options p say something else.
func fill(ctx context.Context, dir, from string, p properties) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := copyTo(ctx, root, from); err != nil {
		return errors.Join(err, fstree.Remove(filepath.Join(dir, partialName)))
	}
	if err := root.Rename(partialName, completeName); err != nil {
		return err
	}
	return finishFill(ctx, dir, p)
}

// copyTo copies the directory from to the directory partialName of a volume.
func copyTo(ctx context.Context, root *os.Root, from string) error {
	if err := fstree.Remove(filepath.Join(root.Name(), partialName)); err != nil { // of an interrupted call
		return err
	}
	if err := root.Mkdir(partialName, 0o700); err != nil {
		return err
	}
	partial, err := openDir(root, partialName)
	if err != nil {
		return err
	}
	defer partial.Close()
	return fstree.Copy(ctx, from, partial)
}

// finishFill moves a complete copy to the top of a volume. Usually there is none. What a container has
// written is kept.
func finishFill(ctx context.Context, dir string, p properties) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if st, err := root.Lstat(completeName); errors.Is(err, fs.ErrNotExist) || err == nil && !st.IsDir() {
		return nil
	}
	complete, err := openDir(root, completeName)
	if err != nil {
		return err
	}
	defer complete.Close()
	top, err := openDir(root, ".")
	if err != nil {
		return err
	}
	defer top.Close()
	// Before the content: an interrupted call is only repeated while the copy exists.
	if err := errors.Join(fstree.CopyFiles(ctx, complete, top, []string{"."}, nil), p.setTop(dir, 0)); err != nil {
		return err
	}
	entries, err := complete.Readdirnames(-1)
	if err != nil {
		return err
	}
	for _, name := range entries {
		if _, err := root.Lstat(name); !errors.Is(err, fs.ErrNotExist) {
			return err // a container has made this directory
		}
		if err := root.Rename(filepath.Join(completeName, name), name); err != nil {
			return err
		}
	}
	return root.Remove(completeName)
}

// openDir opens a directory, and does not wait for a writer if it has become a FIFO.
func openDir(root *os.Root, name string) (*os.File, error) {
	return root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY|syscall.O_NOFOLLOW, 0)
}
