// SPDX-License-Identifier: BSD-2-Clause

package ocijail

// awaitExec waits until a child, started as the runtime, executes another program,
// and returns true. It returns false if the child ends first.
func awaitExec(pid int, w *execWatch, ended <-chan struct{}) bool {
	return pollExec(pid, w, ended)
}
