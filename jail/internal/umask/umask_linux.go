// SPDX-License-Identifier: BSD-2-Clause

package umask

import "syscall"

// Start only calls start on Linux.
func Start(_ Target, sys syscall.SysProcAttr, start StartFunc) (pid int, done <-chan struct{}, err error) {
	pid, err = start(&sys)
	return pid, untraced(), err
}

// Attach does nothing on Linux.
func Attach(int) (done <-chan struct{}) { return untraced() }
