// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/platform"
	"satld/internal/util/fault"
)

// WhiteoutPrefix and the other names mark deletions from lower layers (OCI image-spec, "Whiteouts").
const (
	WhiteoutPrefix = ".wh."
	whiteoutMeta   = ".wh..wh."
	whiteoutOpaque = ".wh..wh..opq"
)

// Format is how an unpacked layer stores its deletions.
type Format string

const (
	// OverlayFormat is the kernel's format: a character device 0/0, and the
	// extended attribute trusted.overlay.opaque on directories.
	OverlayFormat Format = "overlay"
	// PlainFormat keeps the archive's .wh. files.
	PlainFormat Format = "plain"
)

// PlatformFormat returns the format that this platform uses.
func PlatformFormat() Format {
	if platform.OS == "freebsd" {
		return PlainFormat
	}
	return OverlayFormat
}

// whiteout records that the layer deletes something from lower layers.
func (u *unpacker) whiteout(fd int, dir, base string) error {
	if u.format == PlainFormat {
		return touch(fd, base)
	}
	if base == whiteoutOpaque {
		return u.setOpaque(dir)
	}
	if strings.HasPrefix(base, whiteoutMeta) {
		return nil // AUFS metadata
	}
	gone := strings.TrimPrefix(base, WhiteoutPrefix)
	if gone == "" || gone == "." || gone == ".." {
		return fault.Invalid("invalid archive: whiteout %q names nothing", path.Join(dir, base))
	}
	name := path.Join(dir, gone)
	err := Mknodat(fd, gone, unix.S_IFCHR, 0, 0)
	if err == nil {
		u.hidden[name] = true
	}
	if !errors.Is(err, unix.EEXIST) {
		return err
	}
	// The layer itself has the name, and a whiteout applies only to lower
	// layers. A file hides them anyway; a directory must be opaque.
	var st unix.Stat_t
	if err := unix.Fstatat(fd, gone, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return u.setOpaque(name)
	}
	return nil
}

// setOpaque makes a directory hide those below it. os.Root must open it again: since an earlier entry did,
// another one may have turned a part of the name into a link.
func (u *unpacker) setOpaque(name string) error {
	dir, err := u.root.OpenFile(name, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	defer dir.Close()
	return setOpaque(dir)
}

// touch creates an empty file if there is none.
func touch(fd int, base string) error {
	f, err := unix.Openat(fd, base, unix.O_WRONLY|unix.O_CREAT|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return err
	}
	return unix.Close(f)
}

// revive turns name and its parents back into directories where this layer
// deleted them before. They show nothing of lower layers.
func (u *unpacker) revive(name string) error {
	for end := 0; end <= len(name); end++ {
		if end < len(name) && name[end] != '/' {
			continue
		}
		gone := name[:end]
		if !u.hidden[gone] {
			continue
		}
		delete(u.hidden, gone)
		if err := u.root.Remove(gone); err != nil {
			return err
		}
		if err := u.makeParents(gone); err != nil {
			return err
		}
		if err := u.setOpaque(gone); err != nil {
			return fmt.Errorf("marking directory opaque: %w", err)
		}
	}
	return nil
}

// applyWhiteouts deletes from a root what a directory of a layer hides as a whole or by the names in it. That
// comes before any copying. from is the path of the directory.
func applyWhiteouts(dir parent, from string) error {
	names, err := readNames(dir.from)
	if err != nil {
		return err
	}
	if isOpaque(from) || slices.Contains(names, whiteoutOpaque) {
		return removeEntries(dir.to, respectFlags)
	}
	for _, name := range names {
		gone, ok := strings.CutPrefix(name, WhiteoutPrefix)
		if !ok || strings.HasPrefix(name, whiteoutMeta) || gone == "" || gone == "." || gone == ".." {
			continue
		}
		if err := removeAt(dir.to, gone); err != nil {
			return err
		}
	}
	return nil
}

// isWhiteout reports whether a file is a deletion in the overlay format.
func isWhiteout(st *unix.Stat_t) bool {
	return uint32(st.Mode)&unix.S_IFMT == unix.S_IFCHR && st.Rdev == 0
}
