// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

func findInterface(name string) (*net.Interface, error) { return net.InterfaceByName(name) }

// sendFrame sends an Ethernet frame through bpf(4).
func sendFrame(link *net.Interface, frame []byte) error {
	fd, err := unix.Open("/dev/bpf", unix.O_WRONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: "/dev/bpf", Err: err}
	}
	defer unix.Close(fd)
	var request [32]byte // struct ifreq
	copy(request[:unix.IFNAMSIZ-1], link.Name)
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.BIOCSETIF, uintptr(unsafe.Pointer(&request))); errno != 0 {
		return os.NewSyscallError("BIOCSETIF", errno)
	}
	_, err = unix.Write(fd, frame)
	return os.NewSyscallError("write", err)
}
