// SPDX-License-Identifier: BSD-2-Clause

// Package cgroup finds the control groups of a process and reads what they count, with cgroup
// v1, v2, or both. It sets no limits: the runtime does.
package cgroup

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"satld/internal/host/finding"
)

// Group is a cgroup in one hierarchy.
type Group struct {
	Controllers string // as in /proc/PID/cgroup: "cpu,cpuacct", "name=systemd"; "" is v2
	Dir         string
}

// V2 reports whether the group is in the unified hierarchy.
func (g Group) V2() bool { return g.Controllers == "" }

// Has reports whether the group's v1 hierarchy has the controller.
func (g Group) Has(controller string) bool {
	return slices.Contains(strings.Split(g.Controllers, ","), controller)
}

// hierarchies are the mounted cgroup hierarchies.
type hierarchies struct {
	points   map[string]string // mount points by v1 controller; "" is v2
	delegate bool              // v2 was mounted with nsdelegate
}

// known caches the hierarchies. They are not expected to change once they exist.
var (
	knownMu sync.Mutex
	known   hierarchies
)

func mounts() (hierarchies, error) {
	knownMu.Lock()
	defer knownMu.Unlock()
	if len(known.points) > 0 {
		return known, nil
	}
	f, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return hierarchies{}, fmt.Errorf("find cgroup mounts: %w", err)
	}
	defer f.Close()
	found, err := parseMounts(f)
	if err == nil {
		known = found
	}
	return found, err
}

// unified is the only path where runc looks for cgroup v2.
const unified = "/sys/fs/cgroup"

const topic finding.Topic = "cgroups"

// Check returns whether the runtime can create cgroups, and whether the kernel enforces the common limits.
func Check() finding.Finding {
	h, err := mounts()
	if err != nil {
		return topic.Unchecked(err)
	}
	return h.check(Supported)
}

func (h hierarchies) check(supported func() Support) finding.Finding {
	const mount = "mount -t cgroup2 cgroup2 " + unified
	version := "v1" // with or without v2 beside it
	switch v2, has := h.points[""]; {
	case len(h.points) == 0:
		return topic.Failure("containers cannot be started: no cgroup is mounted", mount)
	case !has || len(h.points) > 1:
	case v2 != unified:
		return topic.Failure("containers cannot be started: no cgroup is mounted at "+unified+", where the runtime looks for it (there is one at "+v2+")", mount)
	default:
		version = "v2"
	}
	s := supported()
	var lacks []string
	for controller, has := range map[string]bool{"memory": s.Memory, "cpu": s.CPUQuota, "pids": s.Pids} {
		if !has {
			lacks = append(lacks, controller)
		}
	}
	if slices.Sort(lacks); len(lacks) > 0 {
		return topic.Warning("limits of "+strings.Join(lacks, ", ")+" cannot be enforced: the controllers are disabled on the kernel's command line, or not delegated to this container", "")
	}
	return topic.OK(version + ", with the controllers for memory, CPU and processes")
}

// NamespacesDelegate reports whether cgroup v2 is mounted with nsdelegate. Processes in a
// cgroup namespace then cannot move processes into or out of it (cgroups(7)).
func NamespacesDelegate() bool {
	h, err := mounts()
	return err == nil && h.delegate
}

// parseMounts finds the hierarchies in mountinfo (proc_pid_mountinfo(5)).
func parseMounts(r io.Reader) (hierarchies, error) {
	found := make(map[string]string)
	delegate := false
	sc := bufio.NewScanner(r)
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		head, tail, ok := strings.Cut(sc.Text(), " - ")
		hf, tf := strings.Fields(head), strings.Fields(tail)
		if !ok || len(hf) < 5 || len(tf) < 3 || hf[3] != "/" {
			continue
		}
		switch tf[0] {
		case "cgroup2":
			if _, twice := found[""]; !twice {
				found[""] = hf[4]
				delegate = slices.Contains(strings.Split(tf[2], ","), "nsdelegate")
			}
		case "cgroup":
			for opt := range strings.SplitSeq(tf[2], ",") {
				if _, twice := found[opt]; !twice {
					found[opt] = hf[4]
				}
			}
		}
	}
	return hierarchies{points: found, delegate: delegate}, sc.Err()
}

// Of returns the cgroups of a process in all mounted hierarchies.
func Of(pid int) ([]Group, error) {
	h, err := mounts()
	if err != nil {
		return nil, err
	}
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cgroup")
	if err != nil {
		return nil, fmt.Errorf("read cgroups of process %d: %w", pid, err)
	}
	return parse(string(b), h.points), nil
}

func parse(text string, points map[string]string) []Group {
	var groups []Group
	for line := range strings.Lines(text) {
		f := strings.SplitN(strings.TrimSuffix(line, "\n"), ":", 3)
		if len(f) != 3 {
			continue
		}
		key, _, _ := strings.Cut(f[1], ",")
		point, ok := points[key]
		if !ok {
			continue
		}
		groups = append(groups, Group{Controllers: f[1], Dir: filepath.Join(point, f[2])})
	}
	return groups
}

// At returns the directories of the cgroup path in all hierarchies. They may not exist.
func At(path string) ([]string, error) {
	groups, err := Named(path)
	var dirs []string
	for _, g := range groups {
		if !slices.Contains(dirs, g.Dir) {
			dirs = append(dirs, g.Dir)
		}
	}
	return dirs, err
}

// Procs returns the processes of the cgroup dir and of those below it. A missing cgroup has
// none.
func Procs(dir string) ([]int, error) {
	var pids []int
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) {
			return nil // it was removed just now
		}
		if err != nil {
			return err
		}
		if !d.IsDir() {
			return nil
		}
		b, err := os.ReadFile(filepath.Join(path, "cgroup.procs"))
		if err != nil {
			if gone(err) {
				return nil
			}
			return err
		}
		for field := range strings.FieldsSeq(string(b)) {
			if pid, err := strconv.Atoi(field); err == nil && pid > 0 {
				pids = append(pids, pid)
			}
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("list processes of cgroup %s: %w", dir, err)
	}
	return pids, nil
}

// OOMKills returns how many processes of a cgroup the kernel killed for lack of memory,
// or 0 if file, which OOMFile returned, cannot be read.
func OOMKills(file string) int { return int(new(reader).table(file)["oom_kill"]) }

// OOMFile returns the file in which the kernel counts the processes that it killed for
// lack of memory, or "" if there is none.
func OOMFile(groups []Group) string {
	for _, g := range groups {
		if g.Has("memory") {
			return filepath.Join(g.Dir, "memory.oom_control")
		}
	}
	for _, g := range groups {
		if g.V2() {
			return filepath.Join(g.Dir, "memory.events")
		}
	}
	return ""
}

// ShortOfPids reports whether the kernel has refused a process or thread of the cgroups, and
// their limit leaves room for fewer than need more.
func ShortOfPids(groups []Group, need uint64) (current, limit uint64, short bool) {
	for _, g := range groups {
		if r := (reader{dir: g.Dir}); r.table("pids.events")["max"] > 0 {
			current, limit = r.number("pids.current"), r.number("pids.max")
			return current, limit, limit > 0 && current+need > limit
		}
	}
	return 0, 0, false
}

// gone reports whether err means that a cgroup was removed while it was read.
func gone(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENODEV)
}
