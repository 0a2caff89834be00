// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// listedFiles is the highest limit at which descriptors are always listed. A list takes 400 bytes for each.
const listedFiles = 1024

// OpenFiles returns how many descriptors a process has, and how many it may have.
func OpenFiles(pid int) (open, limit uint64, err error) {
	own, err := fileResource("kern.proc.rlimit", pid)
	if err != nil {
		return 0, 0, err
	}
	ceiling, err := unix.SysctlUint32("kern.maxfilesperproc")
	if err != nil {
		return 0, 0, os.NewSyscallError("sysctl kern.maxfilesperproc", err)
	}
	limit = min(own, uint64(ceiling))
	if limit > listedFiles {
		open, err = fileResource("kern.proc.rlimit_usage", pid)
		if !errors.Is(err, fs.ErrNotExist) { // older kernels lack it
			return open, limit, err
		}
	}
	open, err = descriptorsBelow(pid, limit)
	return open, limit, err
}

// fileResource returns the first number of a sysctl about a process's RLIMIT_NOFILE.
func fileResource(oid string, pid int) (uint64, error) {
	raw, err := unix.SysctlRaw(oid, pid, unix.RLIMIT_NOFILE)
	if err != nil {
		return 0, os.NewSyscallError("sysctl "+oid, err)
	}
	if len(raw) < 8 {
		return 0, fmt.Errorf("sysctl %s: %d bytes are no rlim_t", oid, len(raw))
	}
	return binary.NativeEndian.Uint64(raw), nil
}

// descriptorsBelow counts the descriptors that take a place below a limit. One from before the limit was lowered may lie above it.
func descriptorsBelow(pid int, limit uint64) (n uint64, _ error) {
	raw, err := whileGrowing(func() ([]byte, error) { return unix.SysctlRaw("kern.proc.filedesc", pid) })
	if err != nil {
		return 0, os.NewSyscallError("sysctl kern.proc.filedesc", err)
	}
	const header = 12 // struct kinfo_file begins with its size, a type and the descriptor
	for len(raw) >= header {
		size := int(binary.NativeEndian.Uint32(raw))
		if size < header || size > len(raw) {
			return 0, fmt.Errorf("sysctl kern.proc.filedesc: a struct kinfo_file claims %d of %d bytes", size, len(raw))
		}
		// The program and its directories have negative numbers, which lie above every limit when unsigned.
		if fd := binary.NativeEndian.Uint32(raw[8:]); uint64(fd) < limit {
			n++
		}
		raw = raw[size:]
	}
	return n, nil
}
