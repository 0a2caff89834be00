// SPDX-License-Identifier: BSD-2-Clause

package jail

import "satld/internal/host/bsdsys"

// reachedLimit returns the limit of open files that a process has reached, or 0.
func reachedLimit(pid int) uint64 {
	open, limit, err := bsdsys.OpenFiles(pid)
	if err != nil {
		return 0 // it has just ended, or is executing another program
	}
	if limit <= sandboxFiles || open+spareFiles < limit {
		return 0
	}
	return limit
}
