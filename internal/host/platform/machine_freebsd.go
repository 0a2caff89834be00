// SPDX-License-Identifier: BSD-2-Clause

package platform

import (
	"encoding/hex"

	"golang.org/x/sys/unix"
)

// BootID returns an ID that changes with each boot of the machine (sysctl kern.boot_id), or
// "" if the system has none.
func BootID() string {
	id, err := unix.SysctlRaw("kern.boot_id")
	if err != nil {
		return ""
	}
	return hex.EncodeToString(id)
}

// TotalMemory returns the memory of this machine in bytes, or 0 if unknown.
func TotalMemory() int64 {
	n, err := unix.SysctlUint64("hw.physmem")
	if err != nil {
		return 0
	}
	return int64(n)
}
