// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"satld/internal/util/fault"
)

// Write writes the archive of the layer (OCI image-spec, "Representing Changes"). It contains the
// directories on the way to each change, because a layer decides about their owners and modes.
func (d *Diff) Write(ctx context.Context, w io.Writer) error { return d.write(ctx, w, nil) }

// write calls began between the header of each file and its content. Unless that is nil, nothing else may
// change the files.
func (d *Diff) write(ctx context.Context, w io.Writer, began func(*tar.Header) error) error {
	root, err := os.Open(d.source.Dir)
	if err != nil {
		return err
	}
	files := &Files{root: root}
	defer files.Close()
	p, err := newPacker(ctx, files, w)
	if err != nil {
		return err
	}
	p.flat, p.times, p.still, p.began = true, d.times, began != nil, began
	c := &changePacker{packer: p, written: map[string]bool{".": true}}
	defer c.parent.Leave()
	for _, change := range d.Changes {
		name := strings.TrimPrefix(change.Path, "/")
		if c.written[name] {
			continue
		}
		err := c.parents(path.Dir(name))
		if err == nil {
			err = c.change(name, change.Kind)
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted since it was found: the container is not paused
		}
		if err != nil {
			return err
		}
		c.written[name] = true
	}
	return p.tw.Close()
}

// changePacker writes single files with the directories around them.
type changePacker struct {
	*packer
	written map[string]bool // names
	parent  LastDir
}

// parents writes the entries of a directory and its parents, unless they are written.
func (c *changePacker) parents(name string) error {
	if c.written[name] {
		return nil
	}
	if err := c.parents(path.Dir(name)); err != nil {
		return err
	}
	dir, err := c.files.openDir(name)
	if err != nil {
		return err
	}
	defer dir.Close()
	c.written[name] = true
	return c.directoryEntry(dir, name)
}

func (c *changePacker) change(name string, kind ChangeKind) error {
	dir, base := path.Dir(name), path.Base(name)
	if kind == Deleted {
		return c.writeHeader(&tar.Header{Typeflag: tar.TypeReg, Mode: 0o600, Name: path.Join(dir, WhiteoutPrefix+base), ModTime: time.Unix(0, 0)})
	}
	if strings.HasPrefix(base, WhiteoutPrefix) {
		return fault.Invalid("file /%s cannot be part of an image: names that begin with %s mean deletions", name, WhiteoutPrefix)
	}
	if err := c.parent.Enter(dir, c.files.openDir); err != nil {
		return err
	}
	return c.add(c.parent.File, base, name, name)
}

// Finishable reports whether the source is an upper directory that Finish can turn into the layer.
func (d *Diff) Finishable() bool { return d.source.Upper && !d.other && len(d.Changes) > 0 }

// Finish is like Write, but also makes the source, which nothing else may use, the unpacked layer, and returns
// the size of its regular files. As changes of their root, the files stay the same. Finish calls began between
// the header of each file and its content.
func (d *Diff) Finish(ctx context.Context, w io.Writer, began func(*tar.Header) error) (size int64, err error) {
	root, err := os.OpenRoot(d.source.Dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	f := &finisher{unpacker{root: root}}
	defer f.parent.Leave()
	err = d.write(ctx, w, func(hdr *tar.Header) error { return errors.Join(began(hdr), f.file(hdr)) })
	if err == nil {
		err = f.finish(d.emptyDirs)
	}
	return f.size, err
}

// finisher gives the files in an upper directory the form in which Unpack creates them.
type finisher struct{ unpacker }

// file finishes one file. hdr is its entry in the layer's archive.
func (f *finisher) file(hdr *tar.Header) error {
	name := path.Clean(hdr.Name)
	switch hdr.Typeflag {
	case tar.TypeLink:
		return nil
	case tar.TypeDir:
		// The kernel also marks new directories as opaque, and on another image the layer would hide files.
		if err := clearOpaque(path.Join(f.root.Name(), name)); err != nil {
			return fmt.Errorf("finishing directory %s: %w", name, err)
		}
		f.dirs = append(f.dirs, dirTime{name, hdr.ModTime})
		return nil
	}
	err := f.parent.Enter(path.Dir(name), f.open)
	if err == nil && !strings.HasPrefix(path.Base(name), WhiteoutPrefix) {
		f.size += hdr.Size
		err = setTime(int(f.parent.Fd()), path.Base(name), hdr)
	}
	if err != nil {
		return fmt.Errorf("finishing file %s: %w", name, err)
	}
	return nil
}

// finish deletes the unchanged directories, and finishes the others.
func (f *finisher) finish(unchanged []string) error {
	for _, d := range unchanged { // which changes the times of those around them
		if err := f.root.Remove(d); err != nil {
			return err
		}
	}
	for _, d := range slices.Backward(f.dirs) {
		if err := f.root.Chtimes(d.name, d.mtime, d.mtime); err != nil {
			return err
		}
	}
	return errors.Join(f.root.Chmod(".", 0o755), f.root.Chown(".", 0, 0))
}
