// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"errors"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

const highest = -20

// Raise gives this process and its future children the highest ordinary priority, unless the operator has chosen another.
func Raise() error {
	if ownNice() != 0 {
		return nil
	}
	return os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PROCESS, 0, highest))
}

// Reset takes the raised priority from a child, which must not have forked yet.
func Reset(pid int) error {
	err := unix.Setpriority(unix.PRIO_PROCESS, pid, max(ownNice(), 0))
	if errors.Is(err, unix.ESRCH) { // it has ended
		return nil
	}
	return os.NewSyscallError("setpriority", err)
}

// Normal returns a command line that runs argv without the raised priority.
func Normal(argv []string) []string {
	nice := ownNice()
	if nice >= 0 {
		return argv
	}
	return append([]string{"/usr/bin/nice", "-n", strconv.Itoa(-nice)}, argv...)
}

func ownNice() int {
	nice, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // it fails only for other processes
	return int(int32(nice))
}
