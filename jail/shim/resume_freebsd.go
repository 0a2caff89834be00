// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// resumeSuspended continues the children that Ctrl-Z has stopped, because no shell would.
func (r *reaper) resumeSuspended() {
	const pPid, pAll = 0, 7 // sys/wait.h
	r.mu.Lock()
	defer r.mu.Unlock()
	if first := stopSignal(pAll, 0); first == 0 || first == syscall.SIGTRAP { // a traced child causes another SIGCHLD soon
		return
	}
	for pid := range r.waiting {
		if stopSignal(pPid, pid) != syscall.SIGTSTP {
			continue
		}
		if err := syscall.Kill(-pid, syscall.SIGCONT); err != nil {
			slog.Warn("cannot continue a suspended process", "pid", pid, "err", err)
		}
	}
}

// stopSignal returns the signal that has stopped a child, or 0. It leaves the report for others to wait for.
func stopSignal(idType, id int) syscall.Signal {
	var ws syscall.WaitStatus
	//nolint:gosec // the kernel writes an int
	pid, _, errno := unix.Syscall6(unix.SYS_WAIT6, uintptr(idType), uintptr(id), uintptr(unsafe.Pointer(&ws)), unix.WSTOPPED|unix.WNOWAIT|unix.WNOHANG, 0, 0)
	if errno != 0 || pid == 0 {
		return 0
	}
	return syscall.Signal(ws >> 8) // StopSignal hides SIGSTOP
}
