// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// AllProcesses returns the PIDs of this machine, sorted.
func AllProcesses() (pids []int) {
	entries, _ := filepath.Glob("/proc/[0-9]*")
	for _, e := range entries {
		if pid, err := strconv.Atoi(filepath.Base(e)); err == nil {
			pids = append(pids, pid)
		}
	}
	slices.Sort(pids)
	return pids
}

// StateOf returns the state of a process, such as S, or "" if there is none.
func StateOf(pid int) string {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return ""
	}
	_, rest, _ := strings.Cut(string(data[strings.LastIndexByte(string(data), ')'):]), " ")
	return rest[:1]
}

// CPUTime returns the CPU time of a process and of the children that it has reaped, or 0 if there is
// no such process.
func CPUTime(pid int) (used time.Duration) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(data[strings.LastIndexByte(string(data), ')'):]))
	for _, field := range fields[12:16] { // utime, stime, cutime and cstime (proc_pid_stat(5))
		if ticks, err := strconv.Atoi(field); err == nil {
			used += time.Duration(ticks) * 10 * time.Millisecond
		}
	}
	return used
}

// Ended reports whether a process no longer runs. On FreeBSD, kill(2) returns
// ESRCH for a zombie.
func Ended(pid int) bool { return strings.Contains("ZX", StateOf(pid)) }

// Processes returns the PIDs of the jail without zombies: those that are
// chrooted into its root, which they cannot leave.
func (j *Jail) Processes() []int {
	root, err := os.Stat(j.Path)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(AllProcesses(), func(pid int) bool {
		its, err := os.Stat(fmt.Sprintf("/proc/%d/root", pid))
		return err != nil || !os.SameFile(root, its)
	})
}

// KillAll kills the processes of the jail and waits until none is left. An
// ending process releases its root first and its open files last.
func (j *Jail) KillAll() error {
	seen := make(map[int]bool)
	for end := time.Now().Add(10 * time.Second); time.Now().Before(end); time.Sleep(2 * time.Millisecond) {
		for _, pid := range j.Processes() {
			seen[pid] = true
			_ = syscall.Kill(pid, syscall.SIGKILL) // ESRCH: it has ended
		}
		for pid := range seen {
			if Ended(pid) {
				delete(seen, pid)
			}
		}
		if len(seen) == 0 {
			return nil
		}
	}
	return fmt.Errorf("cannot kill the processes of jail %s: %v", j.Name, j.Processes())
}
