// SPDX-License-Identifier: BSD-2-Clause

package resident

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

func releaseProgram() error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		return err
	}
	for _, m := range unchanged(string(smaps), program) {
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, m.start, m.end-m.start, unix.MADV_DONTNEED); errno != 0 {
			return os.NewSyscallError("madvise", errno)
		}
	}
	return nil
}

// mapping is a range of addresses.
type mapping struct{ start, end uintptr }

// unchanged returns the private, read-only mappings of a file that equal the file
// (proc_pid_smaps(5)). Others would lose their content, such as the relocations of a
// position-independent program, or a debugger's breakpoints.
func unchanged(smaps, file string) (all []mapping) {
	var m mapping
	var same bool
	for line := range strings.Lines(smaps) {
		switch f := strings.Fields(line); {
		case len(f) < 2:
		case !strings.HasSuffix(f[0], ":"): // the first line of a mapping
			_, err := fmt.Sscanf(f[0], "%x-%x", &m.start, &m.end)
			same = err == nil && (f[1] == "r--p" || f[1] == "r-xp") && strings.HasSuffix(line, " "+file+"\n")
		case f[0] == "Anonymous:", f[0] == "Swap:":
			same = same && f[1] == "0"
		case f[0] == "VmFlags:" && same: // its last line
			all = append(all, m)
		}
	}
	return all
}
