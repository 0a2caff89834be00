// SPDX-License-Identifier: BSD-2-Clause

package umask

import (
	"errors"
	"log/slog"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
)

// Start starts the runtime, and corrects the umask of target in the background. done is closed when nothing is
// traced any more. Until then, wait4(2) must not be called for these processes, because it would take their stops.
func Start(target Target, sys syscall.SysProcAttr, start StartFunc) (pid int, done <-chan struct{}, err error) {
	sys.Ptrace = target != None
	pid, err = start(&sys)
	if target == None {
		return pid, untraced(), err
	}
	if err == nil {
		return pid, loop.Go(func() { follow(pid, target) }), nil
	}
	refusal := err
	sys.Ptrace = false
	if pid, err = start(&sys); err == nil {
		warnRefused.Do(func() { warn(refusal) })
	}
	return pid, untraced(), err
}

// warnRefused keeps each probe from logging the same warning.
var warnRefused sync.Once

// Attach is Start for a container's first process, which waits to be started.
func Attach(pid int) (done <-chan struct{}) {
	if err := unix.PtraceAttach(pid); err != nil {
		warn(err)
		return untraced()
	}
	return loop.Go(func() { follow(pid, Self) })
}

// follow traces a process from its first stop until target has its umask.
func follow(pid int, target Target) {
	t := tracee{pid: pid, changes: watchChildSignals()}
	defer t.changes.close()
	if _, err := t.wait(); err != nil {
		warn(err)
		return
	}
	if target != Child {
		warn(correct(t, target))
		warn(t.detach())
		return
	}
	stop, err := t.runUntil(eventFork, func(s stop) bool { return s.Flags&flagForked != 0 })
	warn(err)
	warn(t.detach())
	if err == nil {
		follow(int(stop.Child_pid), Self)
	}
}

// correct lets a stopped process run until it has set its umask, and replaces that.
func correct(t tracee, target Target) error {
	events := int32(eventExec)
	if target == Self {
		events |= eventCallReturns
	}
	stop, err := t.runUntil(events, func(s stop) bool {
		return s.Flags&flagExec != 0 || s.Syscall_code == unix.SYS_UMASK
	})
	if err != nil {
		return err
	}
	if target == Self && stop.Flags&flagExec != 0 {
		return errors.New("ocijail did not call umask")
	}
	return t.call(unix.SYS_UMASK, Value)
}

// warn logs an error, unless it only says that the process has ended.
func warn(err error) {
	if err == nil || errors.Is(err, unix.ECHILD) || errors.Is(err, unix.ESRCH) {
		return
	}
	slog.Warn("cannot trace ocijail to set the umask of a container; check security.bsd.allow_ptrace", "err", err)
}
