// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"satld/jail/reap"
)

// StillRunning returns the shims that hold containers of a daemon's state directory.
// Containers are children of their shim. It ignores shims of other users, and shims that run in a
// container, where the same path is another directory.
func StillRunning(stateDir string) (names []string, err error) {
	host, err := os.Stat("/")
	if err != nil {
		return nil, err
	}
	processes, err := filepath.Glob("/proc/[0-9]*")
	want := []byte("\x00--state-dir\x00" + filepath.Join(stateDir, "jail") + "\x00")
	for _, process := range processes {
		argv, err := os.ReadFile(filepath.Join(process, "cmdline"))
		if err != nil || !bytes.Contains(argv, want) {
			continue
		}
		owner, err := os.Stat(process)
		if err != nil {
			continue // it has ended
		}
		root, err := os.Stat(filepath.Join(process, "root"))
		if err != nil || !os.SameFile(root, host) {
			continue
		}
		pid, _ := strconv.Atoi(filepath.Base(process))
		if st, ok := owner.Sys().(*syscall.Stat_t); ok && st.Uid == 0 && reap.HasChildren(pid) {
			names = append(names, fmt.Sprintf("process %d (satld shim)", pid))
		}
	}
	return names, err
}
