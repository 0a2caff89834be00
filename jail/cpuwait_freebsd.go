// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"satld/internal/host/bsdsys"
	"satld/internal/host/cpuwait"
)

func cpuWait(pid int) (cpuwait.Sample, error) { return bsdsys.CPUWait(pid) }

// OwnCPUWait returns no threads. satld ranks above its tasks, so they starve first.
func (*Manager) OwnCPUWait() (cpuwait.Threads, error) { return cpuwait.Threads{}, nil }
