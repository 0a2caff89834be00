// SPDX-License-Identifier: BSD-2-Clause

package reap

import (
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/jail/procstat"
)

// Become makes this process adopt the orphans among its descendants.
func Become() error { return unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) }

// processes returns all processes of the machine by pid.
func processes() map[int]procstat.Stat {
	all := make(map[int]procstat.Stat)
	// The pattern is well-formed. With /stat in it, Glob would list the directory of each process.
	dirs, _ := filepath.Glob("/proc/[0-9]*")
	for _, dir := range dirs {
		b, err := os.ReadFile(dir + "/stat")
		if err != nil {
			continue // it is gone
		}
		pid, _ := strconv.Atoi(filepath.Base(dir))
		if s, err := procstat.Parse(string(b)); err == nil {
			all[pid] = s
		}
	}
	return all
}

// HasChildren reports whether a process has children, zombies included.
func HasChildren(pid int) bool {
	for _, p := range processes() {
		if p.Parent == pid {
			return true
		}
	}
	return false
}

// children are the processes that Start started and Wait has not waited for.
var children = struct {
	sync.Mutex
	pids map[int]bool
}{pids: make(map[int]bool)}

func starting() (done func()) {
	children.Lock()
	return children.Unlock
}

func started(pid int) { children.pids[pid] = true }

func waited(pid int) {
	children.Lock()
	defer children.Unlock()
	delete(children.pids, pid)
}

// tree returns the child pid and its descendants, as far as Linux shows them: by parent, by
// the child's session, and by adoption since its start. Other children of this process are
// known, or share its session. The shim is neither, and is recognized by its name.
func tree(pid int) (in map[int]procstat.Stat) {
	children.Lock()
	defer children.Unlock()
	all := processes()
	self := os.Getpid()
	in = make(map[int]procstat.Stat)
	for grown := true; grown; {
		grown = false
		for p, s := range all {
			if _, known := in[p]; known || p == self {
				continue
			}
			_, child := in[s.Parent]
			adopted := s.Parent == self && s.Session != all[self].Session && s.Name != all[self].Name && s.Start >= all[pid].Start && !children.pids[p]
			if p == pid || child || s.Session == pid || adopted {
				in[p], grown = s, true
			}
		}
	}
	return in
}

// KillTree sends SIGKILL to the child pid and every descendant of it, once.
func KillTree(pid int) {
	for p, s := range tree(pid) {
		if !s.Ended {
			syscall.Kill(p, syscall.SIGKILL) // ESRCH: it is gone
		}
	}
}

// collect reaps the adopted descendants of the child pid and returns how many
// processes of its tree it found, the child not counted.
func collect(pid int) (found int) {
	in := tree(pid)
	for p, s := range in {
		if p == pid {
			continue
		}
		_, err := syscall.Wait4(p, nil, syscall.WNOHANG, nil)
		// A zombie whose parent is neither this process nor in the tree is not
		// ours to reap, now or later.
		if _, ours := in[s.Parent]; err == syscall.ECHILD && s.Ended && !ours {
			continue
		}
		found++
	}
	return found
}

// Orphans does nothing on Linux: see the package comment.
func Orphans() {}

// AwaitEnd returns when the child has ended. It does not reap it, so that the
// pid is not reused.
func AwaitEnd(pid int) {
	for {
		if err := unix.Waitid(unix.P_PID, pid, nil, unix.WEXITED|unix.WNOWAIT, nil); err != unix.EINTR {
			return
		}
	}
}
