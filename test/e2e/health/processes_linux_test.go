// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"satld/test/e2e/internal/harness"
)

// containerProcesses lists the processes of a container except its main one,
// zombies included, from the container's own procfs. It leaves out the daemon's
// helper, which runs the probe's command.
func containerProcesses(mainPid int) []harness.Proc {
	return slices.DeleteFunc(harness.ProcsIn(fmt.Sprintf("/proc/%d/root/proc", mainPid)), func(p harness.Proc) bool {
		return p.Pid == 1 || p.Comm == "satl-init" || p.Comm == "satld" // the latter before its exec
	})
}

// probeHelpers lists the processes that run probes for a daemon.
func probeHelpers(daemonPid int) []harness.Proc {
	return slices.DeleteFunc(harness.Procs(), func(p harness.Proc) bool { return p.Ppid != daemonPid || p.Comm != "satl-init" })
}

// hostPid returns the host's PID of the container's process that satisfies
// want, or 0.
func hostPid(t *testing.T, mainPid int, want func(harness.Proc) bool) int {
	t.Helper()
	ns, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", mainPid))
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range harness.Procs() {
		if got, err := os.Readlink(fmt.Sprintf("/proc/%d/ns/pid", p.Pid)); err == nil && got == ns && want(p) {
			return p.Pid
		}
	}
	return 0
}

// memory returns a value of /proc/PID/status, such as VmRSS or VmHWM, in bytes.
func memory(t *testing.T, pid int, figure string) int {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, figure+":"); ok {
			kb, err := strconv.Atoi(strings.TrimSpace(strings.TrimSuffix(strings.TrimSpace(rest), "kB")))
			if err != nil {
				t.Fatal(err)
			}
			return kb << 10
		}
	}
	t.Fatalf("no %s in the status of %d", figure, pid)
	return 0
}

// watchMemory returns the resident bytes of a process, and a function that returns their peak from now on.
func watchMemory(t *testing.T, pid int) (resident int, peak func() int) {
	t.Helper()
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0); err != nil {
		t.Fatal(err)
	}
	return memory(t, pid, "VmRSS"), func() int { return memory(t, pid, "VmHWM") }
}

// cpu returns the CPU time that a process has used, without its children.
func cpu(t *testing.T, pid int) time.Duration {
	t.Helper()
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Fields(string(data[bytes.LastIndexByte(data, ')')+2:]))
	user, _ := strconv.Atoi(fields[11])
	system, _ := strconv.Atoi(fields[12])
	return time.Duration(user+system) * 10 * time.Millisecond
}
