// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strconv"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// Nice values. The scheduler (sched_ule(4)) adds them to a thread's score of recent CPU use, and always runs the lowest sum first.
// A sum is at least 0, which idle workers have when a burst of requests wakes them. So satld can rank above them only if theirs is raised.
const (
	highest    = -20
	belowSatld = 10
	lowest     = 20
)

// Raise gives this process and its future children the highest ordinary priority, unless the operator has chosen another.
func Raise() error {
	if ownNice() != 0 {
		return nil
	}
	return setNice(0, highest)
}

// Restore gives the usual priority of satld to a child, which may have inherited a low one. See Govern.
func Restore(pid int) error { return setNice(pid, usualNice()) }

// Lower gives the priority of tasks to a child, which must not have forked yet.
func Lower(pid int) error { return setNice(pid, taskNice()) }

var toolTurns = make(turns, 1)

// Tool gives the priority of tasks to a tool that has just started, except during its turns and near the deadline of ctx.
// Call ended when it has ended.
func Tool(ctx context.Context, p *os.Process) (ended func()) {
	low := taskNice()
	if low == usualNice() {
		return func() {}
	}
	set := func(nice int) {
		if errors.Is(p.Signal(unix.Signal(0)), os.ErrProcessDone) { // its pid may be reused
			return
		}
		if err := setNice(p.Pid, nice); err != nil {
			slog.Warn("cannot change the priority of a tool", "pid", p.Pid, "err", err)
		}
	}
	set(low)
	ctx, cancel := context.WithCancel(ctx)
	raise := func() { set(min(ownNice(), 0)) } // less high while Govern has lowered satld
	go toolTurns.pace(ctx, raise, func() { set(low) })
	return cancel
}

func setNice(pid, nice int) error {
	err := unix.Setpriority(unix.PRIO_PROCESS, pid, nice)
	if errors.Is(err, unix.ESRCH) { // it has ended
		return nil
	}
	return os.NewSyscallError("setpriority", err)
}

// Lowered returns a command line that runs argv with at most the priority of tasks.
func Lowered(argv []string) []string {
	increment := taskNice() - usualNice()
	if increment == 0 {
		return argv
	}
	return append([]string{"/usr/bin/nice", "-n", strconv.Itoa(increment)}, argv...)
}

func taskNice() int {
	if usualNice() != highest { // the operator's choice
		return max(usualNice(), 0)
	}
	return belowSatld
}

// governed is the value that this process had before Govern, or nil.
var governed atomic.Pointer[int]

func usualNice() int {
	if nice := governed.Load(); nice != nil {
		return *nice
	}
	return ownNice()
}

func ownNice() int {
	nice, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // it fails only for other processes
	return int(int32(nice))
}

// yield queues the thread behind all others once. sched_yield(2) would keep its rank, and a lasting low
// priority would also hold up the goroutines that wait for this thread.
func yield() { unix.Syscall(unix.SYS_YIELD, 0, 0, 0) } //nolint:errcheck // it cannot fail
