// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"syscall"
	"unsafe"
)

// With entry.Request.Outside, only processes that already have the command's user, capabilities
// and filter enter the container's PID namespace:
//
//	satl-init      outside; kills
//	  relay        outside; setns(2) takes effect for its children
//	    reaper     inside; orphans only go to a subreaper of their own namespace
//	      command
//
// The relay and the reaper are forks without exec, so they may only make raw system calls.

// supervisors is the number of processes between satl-init and the command.
const supervisors = 2

// The files that the supervisors keep besides stdio.
const (
	errorsFD  = 3 // plan.errors
	orphansFD = 4 // plan.orphans
)

// isolate prepares the child to become the relay, while it still has satl-init's rights.
//
//go:norace
//go:nosplit
func isolate(p *plan) syscall.Errno {
	if _, _, errno := syscall.RawSyscall(sysSetns, uintptr(p.namespace), syscall.CLONE_NEWPID, 0); errno != 0 {
		return errno
	}
	if _, _, errno := syscall.RawSyscall(syscall.SYS_DUP3, uintptr(p.errors), errorsFD, syscall.O_CLOEXEC); errno != 0 {
		return errno
	}
	p.errors = errorsFD
	if _, _, errno := syscall.RawSyscall(syscall.SYS_DUP3, uintptr(p.orphans), orphansFD, syscall.O_CLOEXEC); errno != 0 {
		return errno
	}
	_, _, errno := syscall.RawSyscall(sysCloseRange, orphansFD+1, ^uintptr(0)>>32, 0)
	return errno
}

// descend forks the supervisors. It returns in the process that becomes the command.
//
//go:norace
//go:nosplit
func descend() syscall.Errno {
	for range supervisors {
		if _, _, errno := syscall.RawSyscall6(syscall.SYS_PRCTL, prSetChildSubreaper, 1, 0, 0, 0, 0); errno != 0 {
			return errno
		}
		pid, _, errno := syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
		if errno != 0 {
			return errno
		}
		if pid != 0 {
			supervise(pid)
		}
	}
	_, _, errno := syscall.RawSyscall(syscall.SYS_SETSID, 0, 0, 0)
	return errno
}

// supervise reaps all children and exits with the code of the one with the given pid. If others
// outlive that one, it asks satl-init to kill them.
//
//go:norace
//go:nosplit
func supervise(pid uintptr) {
	syscall.RawSyscall(syscall.SYS_CLOSE, errorsFD, 0, 0)
	var code, flags uintptr = 255, 0
	for {
		var status uint32
		got, _, errno := syscall.RawSyscall6(syscall.SYS_WAIT4, ^uintptr(0), uintptr(unsafe.Pointer(&status)), flags, 0, 0, 0) //nolint:gosec // a raw system call
		switch signal := uintptr(status & 0x7f); {
		case errno == syscall.EINTR:
		case errno != 0: // ECHILD
			syscall.RawSyscall(syscall.SYS_EXIT_GROUP, code, 0, 0)
		case got == 0:
			syscall.RawSyscall(syscall.SYS_WRITE, orphansFD, uintptr(unsafe.Pointer(&status)), 1) //nolint:gosec // a raw system call
			flags = 0
		case got == pid && signal != 0:
			code, flags = 128+signal, syscall.WNOHANG
		case got == pid:
			code, flags = uintptr(status>>8), syscall.WNOHANG
		}
	}
}
