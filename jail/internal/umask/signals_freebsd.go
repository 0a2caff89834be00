// SPDX-License-Identifier: BSD-2-Clause

package umask

import (
	"log/slog"
	"time"

	"golang.org/x/sys/unix"
)

// childSignals tells when a child may have stopped. A blocking wait6(2) can miss that, and never return: the kernel
// notes a stop in one flag of the parent (P_STATCHILD), which any other thread that waits for a child clears.
type childSignals struct {
	queue int // a kqueue, or noQueue
}

const (
	noQueue = -1
	// pollPause is the time between two looks at a child, if there is no queue.
	pollPause = time.Millisecond
)

func watchChildSignals() childSignals {
	queue, err := unix.Kqueue()
	if err == nil {
		var signal unix.Kevent_t
		unix.SetKevent(&signal, int(unix.SIGCHLD), unix.EVFILT_SIGNAL, unix.EV_ADD)
		if _, err = unix.Kevent(queue, []unix.Kevent_t{signal}, nil, nil); err == nil {
			return childSignals{queue}
		}
		unix.Close(queue)
	}
	slog.Warn("cannot watch for the stops of ocijail; polling instead", "err", err)
	return childSignals{noQueue}
}

// await returns if there was a SIGCHLD since the last call. It may return earlier.
func (c childSignals) await() {
	var events [1]unix.Kevent_t
	if _, err := unix.Kevent(c.queue, nil, events[:], nil); err != nil && err != unix.EINTR {
		time.Sleep(pollPause)
	}
}

func (c childSignals) close() {
	if c.queue != noQueue {
		unix.Close(c.queue)
	}
}
