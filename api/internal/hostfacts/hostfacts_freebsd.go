// SPDX-License-Identifier: BSD-2-Clause

package hostfacts

import "golang.org/x/sys/unix"

const fdDir = "/dev/fd"

// readLimits checks whether rctl(8), which enforces limits, was enabled at boot.
func (h *Facts) readLimits() {
	enabled, err := unix.SysctlRaw("kern.racct.enable") // a bool of one byte
	h.Limits = err == nil && len(enabled) > 0 && enabled[0] != 0
	h.CgroupDriver = "none"
}
