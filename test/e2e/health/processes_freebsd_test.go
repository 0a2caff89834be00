// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// containerProcesses lists the processes of a container except its main one, zombies included.
func containerProcesses(mainPid int) []harness.Proc { return harness.ProcsBeside(mainPid) }

// probeHelpers lists the processes that run probes for a daemon. `ocijail exec` becomes the probe's command.
func probeHelpers(daemonPid int) []harness.Proc { return harness.JailedChildren(daemonPid) }

// hostPid returns the PID of the container's process that satisfies want, or 0.
func hostPid(_ *testing.T, mainPid int, want func(harness.Proc) bool) int {
	for _, p := range containerProcesses(mainPid) {
		if want(p) {
			return p.Pid
		}
	}
	return 0
}

// watchMemory returns the resident bytes of a process, and a function that returns their peak since its start.
func watchMemory(t *testing.T, pid int) (resident int, peak func() int) {
	return harness.UsageOf(t, pid).Resident, func() int { return harness.UsageOf(t, pid).Peak }
}

// cpu returns the CPU time that a process has used, without its children.
func cpu(t *testing.T, pid int) time.Duration { return harness.UsageOf(t, pid).CPU }
