// SPDX-License-Identifier: BSD-2-Clause

//go:build unix

package untar

import (
	"archive/tar"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// makeSpecial creates a named pipe or a device.
func makeSpecial(path string, h *tar.Header) error {
	switch h.Typeflag {
	case tar.TypeChar:
		return makeDevice(unix.Mknod, path, unix.S_IFCHR, h)
	case tar.TypeBlock:
		return makeDevice(unix.Mknod, path, unix.S_IFBLK, h)
	}
	return unix.Mkfifo(path, 0o600)
}

// makeDevice calls mknod, whose type of device numbers depends on the system.
func makeDevice[D int | uint64](mknod func(string, uint32, D) error, path string, kind uint32, h *tar.Header) error {
	return mknod(path, kind|0o600, D(unix.Mkdev(uint32(h.Devmajor), uint32(h.Devminor)))) //nolint:gosec // they have 32 bits at most
}

func setLinkTime(path string, at time.Time) error {
	t := unix.NsecToTimeval(at.UnixNano())
	return unix.Lutimes(path, []unix.Timeval{t, t})
}

// setXattrs sets a file's extended attributes, as far as the user and the file system can.
func setXattrs(path string, h *tar.Header) error {
	for key, value := range h.PAXRecords {
		name, ok := strings.CutPrefix(key, "SCHILY.xattr.")
		if !ok || runtime.GOOS == "freebsd" && !strings.HasPrefix(name, "user.") { // it lacks Linux's other namespaces
			continue
		}
		err := unix.Lsetxattr(path, name, []byte(value), 0)
		if err != nil && !errors.Is(err, errors.ErrUnsupported) && !errors.Is(err, unix.EPERM) {
			return fmt.Errorf("set attribute %s of %s: %w", name, path, err)
		}
	}
	return nil
}
