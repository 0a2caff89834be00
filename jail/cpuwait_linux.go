// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"os"
	"time"

	"github.com/prometheus/procfs"

	"satld/internal/host/cpuwait"
	"satld/jail/cgroup"
)

func cpuWait(pid int) (cpuwait.Sample, error) {
	groups, err := cgroup.Of(pid)
	if err != nil {
		return cpuwait.Sample{}, err
	}
	return cgroup.CPUWait(groups)
}

// OwnCPUWait samples the threads of this process. Its cgroup would not tell, since it may share that with the load.
func (*Manager) OwnCPUWait() (cpuwait.Threads, error) {
	threads, err := procfs.AllThreads(os.Getpid())
	if err != nil {
		return nil, err
	}
	all, now := cpuwait.Threads{}, time.Now()
	for _, t := range threads {
		s, err := t.Schedstat()
		if errors.Is(err, os.ErrNotExist) { // it has ended, or the kernel does not count
			continue
		}
		if err != nil {
			return nil, err
		}
		//nolint:gosec // less than centuries
		all[t.PID] = cpuwait.Sample{At: now, Used: time.Duration(s.RunningNanoseconds), Waited: time.Duration(s.WaitingNanoseconds)}
	}
	return all, nil
}
