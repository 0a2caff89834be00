// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// storageSize is that of struct sockaddr_storage.
const storageSize = 128

// DropConnection resets a TCP connection in the jail of the calling thread. The error is ESRCH if there is none.
func DropConnection(local, remote netip.AddrPort) error {
	return setSysctl("net.inet.tcp.drop", append(encodeEnd(remote), encodeEnd(local)...))
}

func encodeEnd(a netip.AddrPort) []byte {
	b := make([]byte, storageSize)
	binary.BigEndian.PutUint16(b[2:], a.Port())
	if a.Addr().Is4() {
		b[0], b[1] = unix.SizeofSockaddrInet4, unix.AF_INET
		copy(b[4:], a.Addr().AsSlice())
	} else {
		b[0], b[1] = unix.SizeofSockaddrInet6, unix.AF_INET6
		copy(b[8:], a.Addr().AsSlice())
	}
	return b
}

func decodeEnd(b []byte) netip.AddrPort {
	addr := netip.AddrFrom4([4]byte(b[4:]))
	if b[1] == unix.AF_INET6 {
		addr = netip.AddrFrom16([16]byte(b[8:]))
	}
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(b[2:]))
}

// Listeners returns the addresses of a process's TCP sockets that are bound, but not connected.
func Listeners(pid int) (all []netip.AddrPort, _ error) {
	sockets, err := unconnected(pid)
	for _, s := range sockets {
		if s.proto == "tcp" {
			all = append(all, s.at)
		}
	}
	return all, err
}

type boundSocket struct {
	proto string
	at    netip.AddrPort
}

var protoNames = map[uint32]string{unix.IPPROTO_TCP: "tcp", unix.IPPROTO_UDP: "udp"}

// unconnected returns a process's TCP and UDP sockets that are bound, but not connected.
func unconnected(pid int) (all []boundSocket, _ error) {
	// Offsets in struct kinfo_file (sys/user.h), which begins with its size.
	const (
		kind, protocol, local, peer = 4, 44, 48, 48 + storageSize
		socket                      = 2 // KF_TYPE_SOCKET
	)
	raw, err := whileGrowing(func() ([]byte, error) { return unix.SysctlRaw("kern.proc.filedesc", pid) })
	if err != nil {
		return nil, os.NewSyscallError("sysctl kern.proc.filedesc", err)
	}
	for len(raw) > 0 {
		size := int(binary.NativeEndian.Uint32(raw))
		if size < peer+storageSize || size > len(raw) {
			return nil, errors.New("sysctl kern.proc.filedesc: unexpected size of struct kinfo_file")
		}
		if proto := protoNames[binary.NativeEndian.Uint32(raw[protocol:])]; binary.NativeEndian.Uint32(raw[kind:]) == socket && proto != "" {
			if at := decodeEnd(raw[local:]); at.Port() != 0 && decodeEnd(raw[peer:]).Port() == 0 {
				all = append(all, boundSocket{proto, at})
			}
		}
		raw = raw[size:]
	}
	return all, nil
}
