// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// kernel implements Kernel. Its structures are those of 64-bit machines.
type kernel struct{}

func init() { Host = kernel{} }

// handle is a socket or device that takes ioctls.
type handle int

func newSocket(family, kind int) (handle, error) {
	fd, err := unix.Socket(family, kind|unix.SOCK_CLOEXEC, 0)
	return handle(fd), os.NewSyscallError("socket", err)
}

func (h handle) close() { unix.Close(int(h)) }

// ioctl puts the size of arg into the request, so the kernel refuses a structure of another size than its own.
func ioctl[T any](h handle, name string, request uintptr, arg *T) error {
	const sizeBits = 0x1fff << 16 // sys/ioccom.h
	request = request&^sizeBits | unsafe.Sizeof(*arg)<<16
	for {
		switch _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(h), request, uintptr(unsafe.Pointer(arg))); errno { //nolint:gosec // the request has its size
		case 0:
			return nil
		case unix.EINTR:
		default:
			return os.NewSyscallError(name, errno)
		}
	}
}

// callWith makes a system call whose only argument is a string.
func callWith(trap uintptr, text string) error {
	if _, _, errno := unix.Syscall(trap, uintptr(unsafe.Pointer(&cString(text)[0])), 0, 0); errno != 0 { //nolint:gosec // the kernel only reads it
		return errno
	}
	return nil
}

func cString(s string) []byte { return append([]byte(s), 0) }

// ifName is the name of an interface or group.
type ifName [unix.IFNAMSIZ]byte

func nameOf(s string) (n ifName) {
	copy(n[:len(n)-1], s)
	return n
}

func (n ifName) String() string { return unix.ByteSliceToString(n[:]) }

// numberRequest is struct ifreq with integers.
type numberRequest struct {
	name    ifName
	numbers [4]int32
}

// bufferRequest is struct ifreq with ifr_buffer.
type bufferRequest struct {
	name ifName
	size int
	data *byte
}

// driverRequest is struct ifdrv.
type driverRequest[T any] struct {
	name      ifName
	cmd, size uintptr
	data      *T
}

func askDriver[T any](h handle, name ifName, cmd uintptr, data *T) error {
	return ioctl(h, "SIOCGDRVSPEC", unix.SIOCGDRVSPEC, &driverRequest[T]{name, cmd, unsafe.Sizeof(*data), data})
}

func tellDriver[T any](h handle, name ifName, cmd uintptr, data *T) error {
	return ioctl(h, "SIOCSDRVSPEC", unix.SIOCSDRVSPEC, &driverRequest[T]{name, cmd, unsafe.Sizeof(*data), data})
}
