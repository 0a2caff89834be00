// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"slices"
	"sync"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// containerProcesses lists the processes of a container except its main one, zombies included.
func containerProcesses(mainPid int) []harness.Proc {
	return slices.DeleteFunc(harness.ProcsBeside(mainPid), hostTool)
}

// probeHelpers lists the processes that run probes for a daemon. `ocijail exec` becomes the probe's command.
func probeHelpers(daemonPid int) []harness.Proc {
	return slices.DeleteFunc(harness.JailedChildren(daemonPid), hostTool)
}

// hostTool reports whether a process is a tool that the daemon runs with -j, which enters the jail.
func hostTool(p harness.Proc) bool {
	return slices.Contains([]string{"ifconfig", "netstat", "route"}, p.Comm)
}

// hostPid returns the PID of the container's process that satisfies want, or 0.
func hostPid(_ *testing.T, mainPid int, want func(harness.Proc) bool) int {
	for _, p := range containerProcesses(mainPid) {
		if want(p) {
			return p.Pid
		}
	}
	return 0
}

// watchMemory returns the resident bytes of a process, and a function that returns their peak from now on.
// It takes samples, because the kernel's peak cannot be reset, and can be that of the test process before exec.
func watchMemory(t *testing.T, pid int) (resident int, peak func() int) {
	resident = harness.UsageOf(t, pid).Resident
	most, stop := resident, make(chan struct{})
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(20 * time.Millisecond):
				most = max(most, harness.UsageOf(t, pid).Resident)
			}
		}
	})
	peak = sync.OnceValue(func() int {
		close(stop)
		sampling.Wait()
		return most
	})
	t.Cleanup(func() { peak() })
	return resident, peak
}

// cpu returns the CPU time that a process has used, without its children.
func cpu(t *testing.T, pid int) time.Duration { return harness.UsageOf(t, pid).CPU }
