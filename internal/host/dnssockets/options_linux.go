// SPDX-License-Identifier: BSD-2-Clause

package dnssockets

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

func setOptions(fd, kind int, _ netip.Addr) error {
	err := unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_FREEBIND, 1)
	if err == nil && kind == unix.SOCK_STREAM {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	}
	return err
}

// JailMain exists on FreeBSD only.
func JailMain([]string) error { return errors.New("this system has no jails") }
