// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// group is the directory of the cgroup (v2) that a daemon was started in. It also
// contains all processes that the daemon starts, except containers, which have
// separate cgroups. So it shows the daemon's cost without other work on the machine.
type group string

// usage returns the CPU time of the group's processes, including ended ones.
func (g group) usage() (time.Duration, error) {
	data, err := os.ReadFile(filepath.Join(string(g), "cpu.stat"))
	if err != nil {
		return 0, fmt.Errorf("read the CPU time of a cgroup: %w", err)
	}
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, "usage_usec "); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(rest), 10, 64)
			return time.Duration(n) * time.Microsecond, err
		}
	}
	return 0, fmt.Errorf("no usage_usec in cpu.stat of %s", g)
}

// groupOf returns the v2 cgroup of a process. root is where the hierarchy is
// mounted.
func groupOf(root string, pid int) (group, error) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return "", err
	}
	for line := range strings.Lines(string(data)) {
		if path, ok := strings.CutPrefix(line, "0::"); ok {
			return group(filepath.Join(root, strings.TrimSpace(path))), nil
		}
	}
	return "", fmt.Errorf("process %d is in no cgroup of v2", pid)
}

// daemons are the long-running programs. Others in a daemon's group, such as
// runc and the commands of probes, are short-lived.
var daemons = []string{"satld", "dockerd", "containerd", "containerd-shim-runc-v2"}

// processes returns the /proc directories of the group's daemons.
func (g group) processes() []string {
	data, err := os.ReadFile(filepath.Join(string(g), "cgroup.procs"))
	if err != nil {
		return nil
	}
	var out []string
	for _, pid := range strings.Fields(string(data)) {
		exe, err := os.Readlink("/proc/" + pid + "/exe")
		if err == nil && slices.Contains(daemons, filepath.Base(exe)) {
			out = append(out, "/proc/"+pid)
		}
	}
	return out
}

// memory is the memory use of a group's daemons in MiB.
type memory struct {
	RSS  float64 // resident
	PSS  float64 // resident, with shared pages divided among the processes
	Anon float64 // the part of PSS that belongs to no file
}

// memory returns the median of several samples, because a forking process
// briefly counts as two daemons.
func (g group) memory() memory {
	var rss, pss, anon []float64
	for range 5 {
		var m memory
		for _, dir := range g.processes() {
			m.RSS += kib(dir+"/smaps_rollup", "Rss:") / 1024
			m.PSS += kib(dir+"/smaps_rollup", "Pss:") / 1024
			m.Anon += kib(dir+"/smaps_rollup", "Pss_Anon:") / 1024
		}
		rss, pss, anon = append(rss, m.RSS), append(pss, m.PSS), append(anon, m.Anon)
		time.Sleep(50 * time.Millisecond)
	}
	return memory{median(rss), median(pss), median(anon)}
}

// kib returns the value of a "Name:  N kB" line, or 0 if the process has ended.
func kib(path, name string) float64 {
	data, _ := os.ReadFile(path)
	for line := range strings.Lines(string(data)) {
		if rest, ok := strings.CutPrefix(line, name); ok {
			n, _ := strconv.ParseFloat(strings.Fields(rest)[0], 64)
			return n
		}
	}
	return 0
}

// daemonCPU returns the CPU time of the daemons themselves, without their
// children.
func (g group) daemonCPU() time.Duration {
	const tick = time.Second / 100 // USER_HZ
	var total time.Duration
	for _, dir := range g.processes() {
		data, err := os.ReadFile(dir + "/stat")
		if err != nil {
			continue
		}
		text := string(data)
		fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
		for _, i := range []int{11, 12} { // utime, stime
			n, _ := strconv.ParseInt(fields[i], 10, 64)
			total += time.Duration(n) * tick
		}
	}
	return total
}

func median[T int64 | float64 | time.Duration](v []T) T {
	if len(v) == 0 {
		return 0
	}
	v = slices.Sorted(slices.Values(v))
	return v[len(v)/2]
}
