// SPDX-License-Identifier: BSD-2-Clause

package umask

import (
	"os"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Constants of sys/ptrace.h and sys/wait.h.
const (
	ptSetEventMask = 26
	ptRemoteCall   = 44 // PT_SC_REMOTE

	eventExec        = 0x1
	eventCallReturns = 0x4 // PTRACE_SCX
	eventFork        = 0x8

	flagCallReturns = 0x08 // PL_FLAG_SCX; also set at an exec or fork
	flagExec        = 0x10
	flagForked      = 0x40

	byPid    = 0 // P_PID
	wTrapped = 32
)

// tracee is a process that this one traces.
type tracee struct {
	pid     int
	changes childSignals
}

// stop says why a tracee has stopped.
type stop = unix.PtraceLwpInfoStruct

// runUntil resumes a stopped tracee until wanted accepts one of its events. It passes signals on.
func (t tracee) runUntil(events int32, wanted func(stop) bool) (s stop, err error) {
	if err := request(t, ptSetEventMask, &events); err != nil {
		return s, err
	}
	var pending syscall.Signal
	for {
		if err := unix.PtraceCont(t.pid, int(pending)); err != nil {
			return s, os.NewSyscallError("ptrace", err)
		}
		if pending, err = t.wait(); err != nil {
			return s, err
		}
		if err := request(t, unix.PT_LWPINFO, &s); err != nil {
			return s, err
		}
		if s.Flags&flagCallReturns == 0 { // a signal
			continue
		}
		if wanted(s) {
			return s, nil
		}
		pending = 0
	}
}

// call makes a system call that cannot fail, in a tracee that has stopped after another one.
func (t tracee) call(number uint32, arg uintptr) error {
	remote := struct { // struct ptrace_sc_remote
		_             [3]uintptr // the result
		number, count uint32
		args          *uintptr
	}{number: number, count: 1, args: &arg}
	if err := request(t, ptRemoteCall, &remote); err != nil {
		return err
	}
	_, _, err := t.poll() // it has stopped again, and takes no request until that is reported
	return err
}

func (t tracee) detach() error { return os.NewSyscallError("ptrace", unix.PtraceDetach(t.pid)) }

// wait returns the signal of the next stop, or ECHILD if the tracee has ended. It never reaps it.
func (t tracee) wait() (syscall.Signal, error) {
	for {
		if signal, stopped, err := t.poll(); stopped || err != nil {
			return signal, err
		}
		t.changes.await()
	}
}

// poll is wait, but returns at once.
func (t tracee) poll() (signal syscall.Signal, stopped bool, err error) {
	var status int32
	pid, _, errno := unix.Syscall6(unix.SYS_WAIT6, byPid, uintptr(t.pid), uintptr(unsafe.Pointer(&status)), wTrapped|unix.WNOHANG, 0, 0) //nolint:gosec // the kernel writes an int
	if errno != 0 {
		return 0, false, os.NewSyscallError("wait6", errno)
	}
	return syscall.Signal(status >> 8), pid != 0, nil
}

// request makes a request of ptrace(2) that takes a value and its size.
func request[T any](t tracee, op uintptr, value *T) error {
	if _, _, errno := unix.Syscall6(unix.SYS_PTRACE, op, uintptr(t.pid), uintptr(unsafe.Pointer(value)), unsafe.Sizeof(*value), 0, 0); errno != 0 { //nolint:gosec // the kernel checks the size
		return os.NewSyscallError("ptrace", errno)
	}
	return nil
}
