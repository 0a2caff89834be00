// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"errors"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// CopyPipe copies r to w until all writers have closed it, w fails, or r's read deadline
// passes. At the deadline it copies what is left in the pipe, even if processes still hold it
// open.
func CopyPipe(w io.Writer, r *os.File) {
	buf := make([]byte, 32<<10)
	for {
		n, err := r.Read(buf)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if n = ReadNow(r, buf); n > 0 {
				err = nil
			}
		}
		if n > 0 {
			if _, werr := w.Write(buf[:n]); werr != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// ReadNow reads the available data, even after the read deadline.
func ReadNow(r *os.File, buf []byte) (n int) {
	rc, err := r.SyscallConn()
	if err != nil {
		return 0
	}
	_ = rc.Control(func(fd uintptr) {
		for {
			if n, err = unix.Read(int(fd), buf); !errors.Is(err, unix.EINTR) {
				return
			}
		}
	})
	return max(n, 0)
}

// EndPipe makes CopyPipe stop after grace, even if the pipe is still open.
func EndPipe(r *os.File, grace time.Duration) { _ = r.SetReadDeadline(time.Now().Add(grace)) }
