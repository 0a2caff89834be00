// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"github.com/prometheus/procfs"

	"satld/internal/host/activity"
)

// userTick is the unit of the times in /proc/PID/stat.
const userTick = time.Second / 100

// Activity implements Runtime. It reads each process, because the container's cgroup also counts its probes.
func (m *Manager) Activity(ctx context.Context, id string) (activity.Sample, error) {
	pids, err := m.Pids(ctx, id)
	if err != nil {
		return activity.Sample{}, err
	}
	first, err := m.dir.RunningPid(id)
	if err != nil {
		return activity.Sample{}, err
	}
	all := processes{}
	for _, pid := range pids {
		p, err := readProcess(pid)
		// If the first process lacks a file, the kernel does not count, and the container must not look idle.
		if hasEnded(err) && pid != first {
			continue
		}
		if err != nil {
			return activity.Sample{}, fmt.Errorf("read the activity of container %s: %w", id, err)
		}
		all[pid] = p
	}
	return all.sum(first), nil
}

// processes are those of a container, by their IDs.
type processes map[int]processActivity

// processActivity is the part of one process. Its CPU time and bytes include those of the children that it has reaped.
type processActivity struct {
	activity.Sample
	parent int
}

func (all processes) sum(first int) activity.Sample {
	s := activity.Sample{At: time.Now()}
	for pid, p := range all {
		s.Waited += p.Waited
		s.Blocked = s.Blocked || p.Blocked
		if !all.isProbe(pid, first) {
			s.Used += p.Used
			s.Bytes += p.Bytes
		}
	}
	return s
}

// isProbe reports whether a process descends from this daemon, and not by way of the container's first process.
func (all processes) isProbe(pid, first int) bool {
	for range len(all) { // a reused ID could close a circle
		p, inside := all[pid]
		if !inside || pid == first {
			return false
		}
		if pid = p.parent; pid == os.Getpid() {
			return true
		}
	}
	return false
}

func readProcess(pid int) (processActivity, error) {
	var p processActivity
	proc, err := procfs.NewProc(pid)
	if err != nil {
		return p, err
	}
	stat, err := proc.Stat()
	if err != nil {
		return p, err
	}
	disk, err := proc.IO()
	if err != nil {
		return p, err
	}
	threads, err := procfs.AllThreads(pid)
	if err != nil {
		return p, err
	}
	p.parent, p.Bytes = stat.PPID, disk.ReadBytes+disk.WriteBytes
	p.Used = userTick * (time.Duration(stat.UTime+stat.STime) + time.Duration(stat.CUTime+stat.CSTime)) //nolint:gosec // less than centuries
	for _, t := range threads {
		if err := p.addThread(t); err != nil && (t.PID == pid || !hasEnded(err)) {
			return p, err
		}
	}
	return p, nil
}

func (p *processActivity) addThread(t procfs.Proc) error {
	stat, err := t.Stat()
	if err != nil {
		return err
	}
	times, err := t.Schedstat()
	if err != nil {
		return err
	}
	p.Blocked = p.Blocked || stat.State == "D"
	p.Waited += time.Duration(times.WaitingNanoseconds) //nolint:gosec // less than centuries
	return nil
}

// hasEnded reports whether an error of /proc means that its process or thread is gone.
func hasEnded(err error) bool {
	return errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ESRCH)
}
