// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"os"

	"golang.org/x/sys/unix"
)

func totalMemory() int64 {
	n, err := unix.SysctlUint64("hw.physmem")
	if err != nil {
		return 0
	}
	return int64(n)
}

// readLimits checks whether rctl(8), which enforces limits, was enabled at boot.
func (h *hostFacts) readLimits() {
	enabled, err := unix.SysctlRaw("kern.racct.enable") // a bool of one byte
	h.limits = err == nil && len(enabled) > 0 && enabled[0] != 0
	h.cgroupDriver = "none"
}

// openFiles returns the number of the daemon's open files.
func openFiles() int {
	entries, err := os.ReadDir("/dev/fd")
	if err != nil {
		return 0
	}
	return len(entries)
}
