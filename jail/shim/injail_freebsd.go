// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
)

// setInJail attaches this process to a jail, which it cannot leave again, and sets a numeric
// sysctl there, like `sysctl NAME=NUMBER`. Without a setting, it tunes the network stack.
func setInJail(jid int, setting string) error {
	runtime.LockOSThread() // other threads see the new jail slightly later
	if _, _, errno := unix.Syscall(unix.SYS_JAIL_ATTACH, uintptr(jid), 0, 0); errno != 0 {
		return fmt.Errorf("attach to jail %d: %w", jid, errno)
	}
	if setting == "" {
		return bsdsys.TuneStack()
	}
	name, text, _ := strings.Cut(setting, "=")
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return fmt.Errorf("set sysctl %q: not NAME=NUMBER", setting)
	}
	return bsdsys.SetNumber(name, int32(n))
}
