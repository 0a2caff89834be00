// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// freeMemory counts the free pages, and what ZFS can give back of its cache. Inactive pages may be those of
// idle processes, so the result errs on the low side.
func freeMemory(int) (uint64, error) {
	pages, err := unix.SysctlUint32("vm.stats.vm.v_free_count")
	if err != nil {
		return 0, fmt.Errorf("read the number of free pages: %w", err)
	}
	free := uint64(pages) * uint64(os.Getpagesize()) //nolint:gosec // it is positive
	cache, err := unix.SysctlUint64("kstat.zfs.misc.arcstats.size")
	if errors.Is(err, unix.ENOENT) { // ZFS is not loaded
		return free, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read the size of the ZFS cache: %w", err)
	}
	least, err := unix.SysctlUint64("kstat.zfs.misc.arcstats.c_min")
	if err != nil {
		return 0, fmt.Errorf("read the minimum of the ZFS cache: %w", err)
	}
	return free + cache - min(cache, least), nil
}
