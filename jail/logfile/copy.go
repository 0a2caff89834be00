// SPDX-License-Identifier: BSD-2-Clause

package logfile

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"
)

// buffers are for copying. A stream uses one only while it copies.
var buffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// copy implements Take with read(2) and write(2). The caller holds the lock and has opened the
// file. With an error, it returns how much has left the pipe.
func (w *Writer) copy(fd int, s Stream) (int, error) {
	buf := buffers.Get().(*[32 << 10]byte)
	defer buffers.Put(buf)
	n, err := read(fd, buf[:])
	if n <= 0 || err != nil {
		return 0, err
	}
	return n, w.append(w.raw[s], s, buf[:n])
}

// Discard reads from the pipe fd and drops the data, so that a full disk does not block
// the container. Its results are those of Take.
func Discard(fd int) (int, error) {
	buf := buffers.Get().(*[32 << 10]byte)
	defer buffers.Put(buf)
	return read(fd, buf[:])
}

func read(fd int, p []byte) (int, error) {
	for {
		n, err := unix.Read(fd, p)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		return n, err
	}
}

// hasData reports whether fd has something to read, or may have.
func hasData(fd int) bool {
	n, err := unix.IoctlGetInt(fd, fionread)
	return err != nil || n > 0
}
