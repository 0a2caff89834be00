// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"log/slog"
	"syscall"

	"golang.org/x/sys/unix"
)

// resumeSuspended continues the children that Ctrl-Z has stopped, because no shell would.
func (r *reaper) resumeSuspended() {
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
	if pid, err := pollChildren(idType, id, &ws, unix.WSTOPPED|unix.WNOWAIT); err != nil || pid == 0 {
		return 0
	}
	return syscall.Signal(ws >> 8) // StopSignal hides SIGSTOP
}
