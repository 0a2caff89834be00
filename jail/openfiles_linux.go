// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"fmt"
	"os"
	"slices"
	"strconv"

	"golang.org/x/sys/unix"
)

// reachedLimit counts the descriptors of a process only if it has one of the highest: the kernel assigns the lowest free number.
func reachedLimit(pid int) uint64 {
	var limit unix.Rlimit
	if unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit) != nil || limit.Cur <= sandboxFiles {
		return 0
	}
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	if _, err := os.Lstat(fmt.Sprint(dir, "/", limit.Cur-2*spareFiles-1)); err != nil {
		return 0
	}
	open, err := os.ReadDir(dir)
	// A descriptor from before the limit was lowered may lie above it, and then takes no place.
	open = slices.DeleteFunc(open, func(e os.DirEntry) bool {
		n, err := strconv.ParseUint(e.Name(), 10, 64)
		return err != nil || n >= limit.Cur
	})
	if err != nil || uint64(len(open))+spareFiles < limit.Cur {
		return 0
	}
	return limit.Cur
}
