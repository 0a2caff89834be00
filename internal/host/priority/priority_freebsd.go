// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// Nice values. The scheduler (sched_ule(4)) adds them to a thread's score of recent CPU use, and always runs the lowest sum first.
// A sum is at least 0, which idle workers have when a burst of requests wakes them. So satld can rank above them only if theirs is raised.
const (
	highest    = -20
	belowSatld = 10
)

// Raise gives this process and its future children the highest ordinary priority, unless the operator has chosen another.
func Raise() error {
	if ownNice() != 0 {
		return nil
	}
	return os.NewSyscallError("setpriority", unix.Setpriority(unix.PRIO_PROCESS, 0, highest))
}

// Lower gives the priority of tasks to a child, which must not have forked yet.
func Lower(pid int) error { return setNice(pid, taskNice()) }

var toolTurns = make(turns, 1)

// Tool gives the priority of tasks to a tool that has just started, except during its turns and near the deadline of ctx.
// Call ended when it has ended.
func Tool(ctx context.Context, p *os.Process) (ended func()) {
	high, low := ownNice(), taskNice()
	if high == low {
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
	go toolTurns.pace(ctx, func() { set(high) }, func() { set(low) })
	return cancel
}

func setNice(pid, nice int) error {
	err := unix.Setpriority(unix.PRIO_PROCESS, pid, nice)
	if errors.Is(err, unix.ESRCH) { // it has ended
		return nil
	}
	return os.NewSyscallError("setpriority", err)
}

// Lowered returns a command line that runs argv with the priority of tasks.
func Lowered(argv []string) []string {
	increment := taskNice() - ownNice()
	if increment == 0 {
		return argv
	}
	return append([]string{"/usr/bin/nice", "-n", strconv.Itoa(increment)}, argv...)
}

func taskNice() int {
	if own := ownNice(); own != highest { // the operator's choice
		return max(own, 0)
	}
	return belowSatld
}

func ownNice() int {
	nice, _ := unix.Getpriority(unix.PRIO_PROCESS, 0) // it fails only for other processes
	return int(int32(nice))
}

// yield queues the thread behind all others once. sched_yield(2) would keep its rank, and a lasting low
// priority would also hold up the goroutines that wait for this thread.
func yield() { unix.Syscall(unix.SYS_YIELD, 0, 0, 0) } //nolint:errcheck // it cannot fail
