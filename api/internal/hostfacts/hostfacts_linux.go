// SPDX-License-Identifier: BSD-2-Clause

package hostfacts

import (
	"os"

	"golang.org/x/sys/unix"
)

const fdDir = "/proc/self/fd"

func totalMemory() int64 {
	var si unix.Sysinfo_t
	if unix.Sysinfo(&si) != nil {
		return 0
	}
	return int64(si.Totalram) * int64(si.Unit)
}

// readLimits finds out which cgroup version runc uses: v2 only if it is mounted at
// the root.
func (h *Facts) readLimits() {
	h.Limits, h.CgroupDriver, h.CgroupVersion = true, "cgroupfs", "1"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		h.CgroupVersion = "2"
	}
}
