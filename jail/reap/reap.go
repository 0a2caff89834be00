// SPDX-License-Identifier: BSD-2-Clause

// Package reap ends a child process and all its descendants, including those that have
// left its process group and session, and those in a jail. Probes on FreeBSD use it.
//
// FreeBSD has a system call for this (procctl(2), PROC_REAP_KILL). Linux has none:
// there satl-init ends the processes of a probe inside the container, and this package
// is only used by the fake FreeBSD tools of tests.
package reap

import (
	"context"
	"errors"
	"syscall"
	"time"

	"satld/internal/util/loop"
)

// Start starts a child process, for End and Wait. Become must have been called.
func Start(argv []string, attr *syscall.ProcAttr) (pid int, err error) {
	defer starting()()
	if pid, err = syscall.ForkExec(argv[0], argv, attr); err != nil {
		return 0, err
	}
	started(pid)
	return pid, nil
}

// Wait reaps a child that has ended and returns its status.
func Wait(pid int) (ws syscall.WaitStatus) {
	for {
		if _, err := syscall.Wait4(pid, &ws, 0, nil); !errors.Is(err, syscall.EINTR) {
			waited(pid)
			return ws
		}
	}
}

// End checks again after a pause that doubles between these limits.
const (
	pauseFirst = time.Millisecond
	pauseMost  = 50 * time.Millisecond
)

// End kills the child pid and all its descendants. It returns 0 when none is left, or, if ctx
// is done first, the number that it found last. The child itself stays a zombie until Wait, so
// that its pid is not reused.
//
// End repeats its search until it finds nothing, because a process may fork between the search
// and its death.
func End(ctx context.Context, pid int) (left int) {
	for range loop.Attempts(ctx, pauseFirst, pauseMost) {
		KillTree(pid)
		if left = collect(pid); left == 0 {
			break
		}
	}
	return left
}

// Code returns the exit code as in shells and Docker: 128+n after signal n.
func Code(ws syscall.WaitStatus) int {
	if ws.Signaled() {
		return 128 + int(ws.Signal())
	}
	return ws.ExitStatus()
}
