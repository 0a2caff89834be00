// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"golang.org/x/sys/unix"

	"satld/jail/shim"
)

// awaitExec waits until a child, started as the runtime, executes another program,
// and returns true. It returns false if the child ends first.
func awaitExec(pid int, w *execWatch, ended <-chan struct{}) bool {
	kq, err := unix.Kqueue()
	if err != nil {
		return pollExec(pid, w, ended)
	}
	defer unix.Close(kq)
	var ev unix.Kevent_t
	unix.SetKevent(&ev, pid, unix.EVFILT_PROC, unix.EV_ADD|unix.EV_CLEAR)
	ev.Fflags = unix.NOTE_EXEC | unix.NOTE_EXIT
	if _, err := unix.Kevent(kq, []unix.Kevent_t{ev}, nil, nil); err != nil {
		return pollExec(pid, w, ended) // it may have ended
	}
	out := make([]unix.Kevent_t, 1)
	for {
		// It may have happened before the event was registered.
		if w.isCommand(shim.Comm(pid)) {
			return true
		}
		n, err := unix.Kevent(kq, nil, out, nil)
		if err == unix.EINTR {
			continue
		}
		if err != nil {
			return pollExec(pid, w, ended)
		}
		if n > 0 && out[0].Fflags&unix.NOTE_EXEC == 0 {
			return false
		}
	}
}
