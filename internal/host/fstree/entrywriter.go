// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/util/fault"
)

// entryWriter creates files from the entries of an archive, each relative to an open
// directory and without following links.
type entryWriter struct {
	buf  []byte
	size int64 // bytes of regular files so far

	// shared means that others may change the directories meanwhile, as a running
	// container does.
	shared bool
}

func newEntryWriter() entryWriter { return entryWriter{buf: make([]byte, 128<<10)} }

// write creates the entry at base in the directory fd, and sets its owner, mode,
// attributes and time. exists says that the directory is there. It does not create
// hard links.
func (e *entryWriter) write(fd int, base string, exists bool, hdr *tar.Header, body io.Reader) error {
	switch hdr.Typeflag {
	case tar.TypeDir:
		if !exists {
			if err := unix.Mkdirat(fd, base, 0o700); err != nil {
				return err
			}
		}
	case tar.TypeReg, '\x00', tar.TypeCont, tar.TypeGNUSparse:
		n, err := e.regular(fd, base, body)
		e.size += n
		if err != nil {
			return err
		}
	case tar.TypeSymlink:
		if err := unix.Symlinkat(hdr.Linkname, fd, base); err != nil {
			return err
		}
	case tar.TypeChar, tar.TypeBlock, tar.TypeFifo:
		kind := uint32(unix.S_IFIFO)
		if hdr.Typeflag == tar.TypeChar {
			kind = unix.S_IFCHR
		} else if hdr.Typeflag == tar.TypeBlock {
			kind = unix.S_IFBLK
		}
		if err := Mknodat(fd, base, kind|0o600, uint32(hdr.Devmajor), uint32(hdr.Devminor)); err != nil {
			return err
		}
	default:
		return fault.Invalid("invalid archive: entry %q has the unknown type %q", hdr.Name, hdr.Typeflag)
	}
	return e.attributes(fd, base, hdr)
}

// regular writes a new file and returns its size.
func (e *entryWriter) regular(fd int, base string, body io.Reader) (int64, error) {
	f, err := createFile(fd, base)
	if err != nil {
		return 0, err
	}
	w := &holeWriter{file: f}
	n, err := io.CopyBuffer(w, struct{ io.Reader }{body}, e.buf)
	return n, errors.Join(err, w.finish(), f.Close())
}

// attributes sets owner, mode, extended attributes and times, in an order in
// which none undoes another (chown clears set-id bits and capabilities).
func (e *entryWriter) attributes(fd int, base string, hdr *tar.Header) error {
	if err := unix.Fchownat(fd, base, hdr.Uid, hdr.Gid, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return fmt.Errorf("chown %d:%d: %w", hdr.Uid, hdr.Gid, err)
	}
	if hdr.Typeflag != tar.TypeSymlink {
		chmod := chmodNoFollow
		if !e.shared { // there is no link to follow
			chmod = func(fd int, base string, mode uint32) error { return unix.Fchmodat(fd, base, mode, 0) }
		}
		if err := chmod(fd, base, uint32(hdr.Mode)&0o7777); err != nil {
			return fmt.Errorf("chmod: %w", err)
		}
	}
	for record, value := range hdr.PAXRecords {
		attr, ok := strings.CutPrefix(record, xattrRecord)
		// Images must not set what the overlay file system or the host uses itself.
		if !ok || belongsToHost(attr) || strings.HasPrefix(attr, "trusted.overlay.") || strings.HasPrefix(attr, "user.overlay.") {
			continue
		}
		if err := setXattrAt(fd, base, attr, []byte(value)); err != nil {
			return fmt.Errorf("setting attribute %s: %w", attr, err)
		}
	}
	if hdr.Typeflag == tar.TypeDir {
		return nil // its time is set at the end
	}
	return setTime(fd, base, hdr)
}

// setTime sets the time of an entry.
func setTime(fd int, base string, hdr *tar.Header) error {
	mtime, err := unix.TimeToTimespec(hdr.ModTime)
	if err != nil {
		mtime = unix.Timespec{} // out of the system's range
	}
	return unix.UtimesNanoAt(fd, base, []unix.Timespec{mtime, mtime}, unix.AT_SYMLINK_NOFOLLOW)
}
