// SPDX-License-Identifier: BSD-2-Clause

package sockets

import "golang.org/x/sys/unix"

const (
	rawSocket = unix.SOCK_RAW | unix.SOCK_CLOEXEC
	// These options let a socket have an address that the host lacks.
	bindAny4, bindAny6 = unix.IP_TRANSPARENT, unix.IPV6_TRANSPARENT
)
