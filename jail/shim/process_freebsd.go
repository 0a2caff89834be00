// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/oom"
	"satld/jail/reap"
)

// commandSetsid is false because ocijail itself calls setsid(2), which would then fail.
const commandSetsid = false

// Comm returns the base name of the program that the process executed last, cut to CommMax
// bytes. It is also known for a zombie, and "" after the process was reaped.
func Comm(pid int) string {
	k, err := bsdsys.FindProcess(pid)
	if err != nil {
		return ""
	}
	return k.Command()
}

// CommMax is the longest name that Comm returns, in bytes.
const CommMax = 19

// watchNonChild watches a process that is not a child of this one. wait must be called once. It
// returns the exit code, which NOTE_EXIT reports, or -1 if the process had ended before.
func watchNonChild(pid int, ticks uint64) (wait func() int) {
	lost := func() int { return -1 }
	kq, err := unix.Kqueue()
	if err != nil {
		return lost
	}
	var ev unix.Kevent_t
	unix.SetKevent(&ev, pid, unix.EVFILT_PROC, unix.EV_ADD|unix.EV_ONESHOT)
	ev.Fflags = unix.NOTE_EXIT
	_, err = unix.Kevent(kq, []unix.Kevent_t{ev}, nil, nil)
	if now, startErr := StartTicks(pid); err != nil || startErr != nil || now != ticks {
		unix.Close(kq)
		return lost
	}
	return func() int {
		defer unix.Close(kq)
		return waitKqueue(kq)
	}
}

func waitKqueue(kq int) int {
	out := make([]unix.Kevent_t, 1)
	for {
		n, err := unix.Kevent(kq, nil, out, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil || n == 0 {
			return -1
		}
		return reap.Code(syscall.WaitStatus(out[0].Data)) // NOTE_EXIT has the status of wait(2)
	}
}

// commandLine returns the name of the program that a process executes. It changes
// when a container's first process executes the container's command.
func commandLine(pid int) string { return Comm(pid) }

func oomFile(int) string { return "" }

// oomKills returns the kills in the jail. Each run has a jail with a new name.
func (c *container) oomKills() oom.Kills {
	log, err := oom.ReadJailLog()
	if err != nil {
		slog.Warn("cannot count kills for memory", "container", c.id, "err", err)
	}
	return log.Kills(c.id)
}

// killCommand kills a command of the runtime and all its descendants. If the command hangs, it
// may have forked the container's first process, which would wait for it forever.
func killCommand(pid int) { reap.KillTree(pid) }

// reapAny reaps a child that has ended, or returns 0. Unlike wait4(2), it leaves the stops of traced children to package umask.
func reapAny(ws *syscall.WaitStatus) (pid int, err error) {
	return pollChildren(pAll, 0, ws, wExited)
}

// Constants of sys/wait.h.
const (
	pPid, pAll = 0, 7
	wExited    = 16
)

// pollChildren calls wait6(2), and returns 0 instead of waiting.
func pollChildren(idType, id int, ws *syscall.WaitStatus, options uintptr) (pid int, err error) {
	//nolint:gosec // the kernel writes an int
	n, _, errno := unix.Syscall6(unix.SYS_WAIT6, uintptr(idType), uintptr(id), uintptr(unsafe.Pointer(ws)), options|unix.WNOHANG, 0, 0)
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
