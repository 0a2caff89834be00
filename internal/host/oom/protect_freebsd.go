// SPDX-License-Identifier: BSD-2-Clause

package oom

import (
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// procctl(2): sys/procctl.h.
const (
	pPid         = 0
	procSprotect = 1
	pprotSet     = 1
	pprotClear   = 2
)

// Protect keeps the kernel from killing this process, as protect(1) does. Its children do not inherit that.
// It fails in a jail.
func Protect() error {
	// Only clearing ends the inheritance that `protect -i` has asked for.
	for _, op := range []int32{pprotClear, pprotSet} {
		_, _, errno := unix.Syscall6(unix.SYS_PROCCTL, pPid, uintptr(os.Getpid()), procSprotect, uintptr(unsafe.Pointer(&op)), 0, 0) //nolint:gosec // the call takes a pointer
		if errno != 0 {
			return fmt.Errorf("procctl PROC_SPROTECT: %w", errno)
		}
	}
	return nil
}

// Expose does nothing, because children inherit no protection.
func Expose(int) error { return nil }
