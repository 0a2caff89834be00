// SPDX-License-Identifier: BSD-2-Clause

package umask

import (
	"errors"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// The shim reaps children while it traces others. Each stop must still wake the tracer, or this test hangs.
func TestTraceBesideAnotherWaiter(t *testing.T) {
	const wExited, noChild = 16, 1
	var finished atomic.Bool
	var waiter sync.WaitGroup
	defer waiter.Wait()
	defer finished.Store(true)
	waiter.Go(func() {
		for !finished.Load() {
			_, _, _ = unix.Syscall6(unix.SYS_WAIT6, byPid, noChild, 0, wExited|unix.WNOHANG, 0, 0) // it fails with ECHILD
		}
	})
	for range 100 {
		argv := []string{"/bin/sh", "-c", "umask 077"}
		pid, err := syscall.ForkExec(argv[0], argv, &syscall.ProcAttr{Sys: &syscall.SysProcAttr{Ptrace: true}})
		if err != nil {
			t.Fatal(err)
		}
		shell := tracee{pid: pid, changes: watchChildSignals()}
		_, err = shell.wait()
		err = errors.Join(err, correct(shell, Self), shell.detach())
		shell.changes.close()
		if _, waitErr := syscall.Wait4(pid, nil, 0, nil); err != nil || waitErr != nil {
			t.Fatal(err, waitErr)
		}
	}
}
