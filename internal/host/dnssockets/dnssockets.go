// SPDX-License-Identifier: BSD-2-Clause

// Package dnssockets opens the sockets of the embedded DNS server. satl-init uses it for each jail, so it imports little.
package dnssockets

import (
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Addr is the address of the DNS server in each container, as in Docker.
var Addr = netip.AddrFrom4([4]byte{127, 0, 0, 11})

const (
	// Port is that of DNS.
	Port uint16 = 53
	// JailCommand is the command of satld and satl-init that runs JailMain.
	JailCommand = "jail-dns"
)

// Listen opens a UDP and a TCP socket in the network stack of the calling thread. The address need not exist.
func Listen(at netip.AddrPort) (s []int, err error) {
	for _, kind := range []int{unix.SOCK_DGRAM, unix.SOCK_STREAM} {
		fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err == nil {
			s = append(s, fd)
			err = setOptions(fd, kind, at.Addr())
		}
		if err == nil {
			err = unix.Bind(fd, &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())})
		}
		if err == nil && kind == unix.SOCK_STREAM {
			err = unix.Listen(fd, unix.SOMAXCONN)
		}
		if err != nil {
			for _, fd := range s {
				unix.Close(fd)
			}
			return nil, fmt.Errorf("listen on %s: %w", at, err)
		}
	}
	return s, nil
}
