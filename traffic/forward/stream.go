// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"net"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

var buffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

// copyStream copies until the end of the input. It makes raw system calls, because the sockets never block: a write
// delivers its packet before it returns, which takes so long that Go's scheduler would start another thread.
func copyStream(to, from *net.TCPConn) error {
	in, inErr := from.SyscallConn()
	out, outErr := to.SyscallConn()
	if err := errors.Join(inErr, outErr); err != nil {
		return err
	}
	buffer := buffers.Get().(*[16 << 10]byte)
	defer buffers.Put(buffer)
	read, write := newTransfer(unix.SYS_READ, in.Read), newTransfer(unix.SYS_WRITE, out.Write)
	for {
		n, err := read(buffer[:])
		if err != nil || n == 0 {
			return err
		}
		for rest := buffer[:n]; len(rest) > 0; rest = rest[n:] {
			if n, err = write(rest); err != nil {
				return err
			}
		}
	}
}

// newTransfer returns a function that makes the system call read or write, once the socket is ready. It allocates nothing.
func newTransfer(call uintptr, whenReady func(func(fd uintptr) bool) error) func([]byte) (int, error) {
	var data []byte
	var n uintptr
	var errno syscall.Errno
	attempt := func(fd uintptr) (done bool) {
		for errno = unix.EINTR; errno == unix.EINTR; {
			n, _, errno = unix.RawSyscall(call, fd, uintptr(unsafe.Pointer(&data[0])), uintptr(len(data))) //nolint:gosec // data is not empty
		}
		return errno != unix.EAGAIN
	}
	return func(b []byte) (int, error) {
		data = b
		if err := whenReady(attempt); err != nil {
			return 0, err
		}
		if errno != 0 {
			return 0, errno
		}
		return int(n), nil //nolint:gosec // at most len(b)
	}
}
