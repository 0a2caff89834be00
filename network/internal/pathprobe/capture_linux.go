// SPDX-License-Identifier: BSD-2-Clause

package pathprobe

import (
	"encoding/binary"
	"os"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// capture is a packet socket, which gets frames before the bridge and the packet filter do.
type capture struct{ fd int }

func openCapture(name string, filter []bpf.RawInstruction) (c capture, err error) {
	link, err := unix.NewIfreq(name)
	if err != nil {
		return c, err
	}
	if c.fd, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0); err != nil {
		return c, os.NewSyscallError("socket", err)
	}
	var program []unix.SockFilter
	for _, i := range filter {
		program = append(program, unix.SockFilter{Code: i.Op, Jt: i.Jt, Jf: i.Jf, K: i.K})
	}
	err = unix.SetsockoptSockFprog(c.fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(program)), Filter: &program[0]}) //nolint:gosec // it is short
	if err == nil {
		err = unix.IoctlIfreq(c.fd, unix.SIOCGIFINDEX, link)
	}
	if err == nil {
		err = unix.Bind(c.fd, &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL}), Ifindex: int(link.Uint32())})
	}
	if err != nil {
		unix.Close(c.fd)
	}
	return c, err
}

// read passes some frames to take, or fails with EAGAIN.
func (c capture) read(take func(frame []byte)) error {
	var frame [answerSize]byte
	n, err := unix.Read(c.fd, frame[:])
	if err == nil {
		take(frame[:n])
	}
	return os.NewSyscallError("read", err)
}
