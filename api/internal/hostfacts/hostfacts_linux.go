// SPDX-License-Identifier: BSD-2-Clause

package hostfacts

import "os"

const fdDir = "/proc/self/fd"

// readLimits finds out which cgroup version runc uses: v2 only if it is mounted at
// the root.
func (h *Facts) readLimits() {
	h.Limits, h.CgroupDriver, h.CgroupVersion = true, "cgroupfs", "1"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil {
		h.CgroupVersion = "2"
	}
}
