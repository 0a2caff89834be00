// SPDX-License-Identifier: BSD-2-Clause

package platform

import (
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// BootID returns an ID that changes with each boot of the machine (proc_sys_kernel(5),
// random), or "" if the system has none.
func BootID() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// TotalMemory returns the memory of this machine in bytes, or 0 if unknown.
func TotalMemory() int64 {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
