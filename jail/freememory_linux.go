// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"fmt"

	"github.com/prometheus/procfs"

	"satld/jail/cgroup"
)

func freeMemory(pid int) (uint64, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return 0, err
	}
	info, err := proc.Meminfo()
	if err != nil {
		return 0, err
	}
	if info.MemAvailableBytes == nil {
		return 0, fmt.Errorf("read MemAvailable in /proc/meminfo: %w", errors.ErrUnsupported)
	}
	groups, err := cgroup.Of(pid)
	if err != nil {
		return 0, err
	}
	allowed, err := cgroup.FreeAbove(groups)
	return min(*info.MemAvailableBytes, allowed), err
}
