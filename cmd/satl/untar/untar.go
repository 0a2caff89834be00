// SPDX-License-Identifier: BSD-2-Clause

// Package untar extracts archives that the client does not trust, on all of its platforms.
package untar

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// Extract writes the files of an archive to dir/name, and returns their size in bytes. hasTop means that the
// archive's names begin with a name of its own, which name replaces. Nothing is written elsewhere or below a
// link. A directory and a file never replace each other. The files belong to the caller.
func Extract(archive io.Reader, dir, name string, hasTop bool) (size int64, err error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	x := extraction{root: root, name: name, hasTop: hasTop}
	for r := tar.NewReader(archive); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("read archive: %w", err)
		}
		if err := x.add(h, r); err != nil {
			return 0, fmt.Errorf("%s: %w", h.Name, err)
		}
		size += h.Size
	}
	for _, d := range slices.Backward(x.dirs) {
		if err := x.setAttributes(d.Name, d); err != nil {
			return 0, err
		}
	}
	return size, nil
}

type extraction struct {
	root   *os.Root
	name   string
	hasTop bool
	dirs   []*tar.Header // with their local names; they get their modes and times after their content
	parent string        // the directory that was checked last; a directory is never replaced
}

// place returns the local name for a name in the archive, and creates the directories above it.
func (x *extraction) place(name string) (string, error) {
	name = path.Clean(strings.TrimLeft(name, "/"))
	if !filepath.IsLocal(name) {
		return "", fmt.Errorf("%q is outside of the destination, or no valid name on this system", name)
	}
	name = filepath.ToSlash(filepath.Clean(name)) // on Windows, backslashes also separate
	if x.hasTop {
		_, name, _ = strings.Cut(name, "/")
	}
	name = filepath.Join(x.name, name)
	return name, x.makeDir(filepath.Dir(name))
}

// makeDir makes sure that dir and all above it are directories, not links to them.
func (x *extraction) makeDir(dir string) error {
	if dir == "." || dir == x.parent || dir == filepath.Dir(dir) {
		return nil
	}
	if err := x.makeDir(filepath.Dir(dir)); err != nil {
		return err
	}
	info, err := x.root.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = x.root.Mkdir(dir, 0o755)
	} else if err == nil && !info.IsDir() {
		err = fmt.Errorf("cannot overwrite non-directory %q with a directory", dir)
	}
	if err == nil {
		x.parent = dir
	}
	return err
}

// add extracts one entry.
func (x *extraction) add(h *tar.Header, content io.Reader) error {
	if h.Typeflag == tar.TypeXGlobalHeader {
		return nil
	}
	name, err := x.place(h.Name)
	if err != nil {
		return err
	}
	if h.Typeflag == tar.TypeDir {
		if name != "." { // the destination keeps its attributes
			local := *h
			local.Name = name
			x.dirs = append(x.dirs, &local)
		}
		return x.makeDir(name)
	}
	if info, err := x.root.Lstat(name); err == nil && info.IsDir() {
		return fmt.Errorf("cannot overwrite directory %q with a non-directory", name)
	}
	if err := x.root.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	switch h.Typeflag {
	case tar.TypeLink:
		target, err := x.place(h.Linkname)
		if err != nil {
			return err
		}
		return x.root.Link(target, name)
	case tar.TypeSymlink:
		if err := x.root.Symlink(h.Linkname, name); err != nil {
			return err
		}
		return setLinkTime(filepath.Join(x.root.Name(), name), h.ModTime)
	case tar.TypeReg, tar.TypeGNUSparse:
		err = x.write(name, content)
	case tar.TypeFifo, tar.TypeChar, tar.TypeBlock:
		err = makeSpecial(filepath.Join(x.root.Name(), name), h)
	default:
		err = fmt.Errorf("unknown type %q", h.Typeflag)
	}
	if err != nil {
		return err
	}
	return x.setAttributes(name, h)
}

func (x *extraction) write(name string, content io.Reader) error {
	f, err := x.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

func (x *extraction) setAttributes(name string, h *tar.Header) error {
	return errors.Join(
		setXattrs(filepath.Join(x.root.Name(), name), h),
		x.root.Chtimes(name, h.ModTime, h.ModTime),
		x.root.Chmod(name, h.FileInfo().Mode()),
	)
}
