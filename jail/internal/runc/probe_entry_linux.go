// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
	"satld/jail/cgroup"
)

// joined are the namespaces that a probe shares with its container.
const joined = unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWCGROUP

// helperCaps are the capabilities that satl-init needs besides the command's: to become
// the command's user, drop capabilities, set limits and kill. searchCaps are those
// that it needs to find the command's descendants without a cgroup.
const (
	helperCaps = 1<<unix.CAP_SETUID | 1<<unix.CAP_SETGID | 1<<unix.CAP_SETPCAP | 1<<unix.CAP_SYS_RESOURCE | 1<<unix.CAP_KILL
	searchCaps = 1<<unix.CAP_SYS_ADMIN | 1<<unix.CAP_SYS_PTRACE
)

// helperSlack is how late the timers of satl-init may be (PR_SET_TIMERSLACK). Go's runtime would
// otherwise wake up every 20 µs, and start a thread whenever a system call lasts that long.
const helperSlack = 5 * time.Millisecond

// nsEntry describes how satl-init enters a container: where it starts, and with which
// privileges.
//
// satl-init gets little more than the container has: its namespaces, its root, its device rules,
// its capabilities and helperCaps. With v1 cgroups, the container's other limits apply only to the
// command. With v2, one cgroup has both the device rules and the limits, so satl-init counts too.
type nsEntry struct {
	keyring string // the container's session keyring, as runc names it
	pidfd   int    // of the container's first process
	dir     int    // the directory of satl-init
	keep    uint64 // capabilities
	devices int    // tasks file of the v1 devices cgroup; -1 without one
	group   int    // v2 cgroup to start in; -1 to stay in the daemon's
	outside bool   // stay out of the PID namespace
}

// fork starts satl-init from a thread that first enters the namespaces. The goroutine never
// unlocks its thread, so Go ends the thread with the goroutine.
func (e nsEntry) fork(attr *syscall.ProcAttr) (pid int, err error) {
	var enter func()
	enter = func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() {
			// The main thread cannot end, and /proc/self shows its namespaces. While
			// it is locked here, the next goroutine gets another thread.
			<-loop.Go(enter)
			runtime.UnlockOSThread()
			return
		}
		pid, err = e.forkOnThread(attr)
	}
	<-loop.Go(enter)
	return pid, err
}

func (e nsEntry) forkOnThread(attr *syscall.ProcAttr) (int, error) {
	if err := unix.Unshare(unix.CLONE_FS); err != nil {
		return 0, fmt.Errorf("unshare: %w", err)
	}
	namespaces := joined
	if e.outside {
		namespaces &^= unix.CLONE_NEWPID
	}
	if e.group >= 0 && cgroup.NamespacesDelegate() {
		// With nsdelegate the kernel refuses moves into a cgroup namespace from
		// outside, where satl-init comes from. Without the namespace, the command
		// only sees longer cgroup names.
		namespaces &^= unix.CLONE_NEWCGROUP
	}
	if err := unix.Setns(e.pidfd, namespaces); err != nil {
		return 0, fmt.Errorf("enter the container's namespaces: %w", err)
	}
	// Hide the daemon's keys from the container (session-keyring(7)).
	if _, err := unix.KeyctlJoinSessionKeyring(e.keyring); err != nil && err != unix.ENOSYS {
		return 0, fmt.Errorf("join the container's session keyring: %w", err)
	}
	if e.devices >= 0 {
		// "0" is this thread. It must not enter the freezer cgroup, because a frozen
		// thread would stall Go's others.
		if _, err := unix.Write(e.devices, []byte("0")); err != nil {
			return 0, fmt.Errorf("enter the container's devices cgroup: %w", err)
		}
	}
	if e.group >= 0 {
		attr.Sys = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: e.group}
	}
	for bit := range capNames {
		if e.keep&(1<<bit) == 0 {
			// A program started as root gets all capabilities of the bounding set.
			// EINVAL means that this kernel does not know the capability.
			if err := unix.Prctl(unix.PR_CAPBSET_DROP, uintptr(bit), 0, 0, 0); err != nil && err != unix.EINVAL {
				return 0, fmt.Errorf("drop %s: %w", capNames[bit], err)
			}
		}
	}
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(helperSlack), 0, 0, 0); err != nil {
		return 0, fmt.Errorf("set the timer slack: %w", err)
	}
	// Entering the mount namespace changed this thread's root to the container's,
	// where satl-init has no path.
	if err := unix.Fchdir(e.dir); err != nil {
		return 0, fmt.Errorf("enter the directory of satl-init: %w", err)
	}
	pid, err := syscall.ForkExec(helperName, []string{helperName}, attr)
	if errors.Is(err, syscall.ENOMEM) { // the first process of the PID namespace has ended
		return 0, fmt.Errorf("enter the container's PID namespace: %w", unix.ESRCH)
	}
	if err != nil {
		return 0, fmt.Errorf("start satl-init in the container: %w", err)
	}
	return pid, nil
}
