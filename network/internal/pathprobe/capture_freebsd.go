// SPDX-License-Identifier: BSD-2-Clause

package pathprobe

import (
	"os"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
)

// capture is a bpf(4) device, which gets frames before the bridge and the packet filter do.
type capture struct {
	fd     int
	buffer []byte
}

func openCapture(name string, filter []bpf.RawInstruction) (capture, error) {
	fd, size, err := bsdsys.OpenCapture(name, filter)
	return capture{fd, make([]byte, size)}, err
}

// read passes some frames to take, or fails with EAGAIN.
func (c capture) read(take func(frame []byte)) error {
	n, err := unix.Read(c.fd, c.buffer)
	if n == 0 && err == nil {
		err = unix.EAGAIN
	}
	for at := 0; at < n; {
		h := (*unix.BpfHdr)(unsafe.Pointer(&c.buffer[at])) //nolint:gosec // the kernel has aligned it
		take(c.buffer[at+int(h.Hdrlen):][:h.Caplen])
		at += (int(h.Hdrlen) + int(h.Caplen) + unix.BPF_ALIGNMENT - 1) &^ (unix.BPF_ALIGNMENT - 1)
	}
	return os.NewSyscallError("read", err)
}
