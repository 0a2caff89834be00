// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"satld/internal/cpuwait"
	"satld/jail/cgroup"
)

func cpuWait(pid int) (cpuwait.Sample, error) {
	groups, err := cgroup.Of(pid)
	if err != nil {
		return cpuwait.Sample{}, err
	}
	return cgroup.CPUWait(groups)
}
