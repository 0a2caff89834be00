// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"errors"
	"syscall"

	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// signalInit signals a container's first process. It returns nil if the process has ended.
// FreeBSD has no pidfd, so signalInit first checks the start time. The pid is not reused in
// between, because the kernel assigns pids in order.
func signalInit(init shim.Init, sig int) error {
	if !oci.Alive(init) {
		return nil
	}
	if err := syscall.Kill(init.Pid, syscall.Signal(sig)); err != nil && !errors.Is(err, syscall.ESRCH) {
		return err
	}
	return nil
}
