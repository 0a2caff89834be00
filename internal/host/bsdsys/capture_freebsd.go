// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"cmp"
	"io/fs"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// OpenCapture opens a bpf(4) device that does not block. It sends frames as they are, and at once has those
// that pass the filter. Each read needs a buffer of the given size.
func OpenCapture(name string, filter []bpf.RawInstruction) (fd int, size uint32, err error) {
	if fd, err = unix.Open("/dev/bpf", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err != nil {
		return -1, 0, &fs.PathError{Op: "open", Path: "/dev/bpf", Err: err}
	}
	program := struct { // struct bpf_program
		len          uint32
		instructions *bpf.RawInstruction
	}{uint32(len(filter)), &filter[0]} //nolint:gosec // the kernel limits it
	h, on := handle(fd), uint32(1)
	size = 32 << 10
	if err := cmp.Or(ioctl(h, "BIOCSBLEN", unix.BIOCSBLEN, &size), ioctl(h, "BIOCSETF", unix.BIOCSETF, &program),
		ioctl(h, "BIOCIMMEDIATE", unix.BIOCIMMEDIATE, &on), ioctl(h, "BIOCSHDRCMPLT", unix.BIOCSHDRCMPLT, &on),
		ioctl(h, "BIOCSETIF", unix.BIOCSETIF, &numberRequest{name: nameOf(name)})); err != nil {
		h.close()
		return -1, 0, err
	}
	return fd, size, nil
}
