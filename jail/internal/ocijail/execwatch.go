// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"os"
	"time"

	"satld/internal/util/loop"
	"satld/jail/shim"
)

// execWatch tells by the name of a child process when the runtime has become the probe's command.
//
// The child may still have the daemon's name after it was started: the kernel closes the pipe that
// syscall.ForkExec waits for before it renames the process. On a busy host that takes a while.
type execWatch struct {
	daemon, runtime string // as shim.Comm returns them
	sawRuntime      bool
}

func newExecWatch(runtimePath string) *execWatch {
	return &execWatch{daemon: shim.Comm(os.Getpid()), runtime: CommOf(runtimePath)}
}

// isCommand reports whether the child's present name is that of the command.
func (w *execWatch) isCommand(name string) bool {
	if name == w.runtime {
		w.sawRuntime = true
		return false
	}
	return name != "" && (name != w.daemon || w.sawRuntime)
}

// pollExec implements awaitExec by polling.
func pollExec(pid int, w *execWatch, ended <-chan struct{}) bool {
	for pause := time.Millisecond; !w.isCommand(shim.Comm(pid)); pause = loop.Double(pause, time.Millisecond, 20*time.Millisecond) {
		if loop.Wait(context.Background(), ended, pause) {
			return false
		}
	}
	return true
}
