// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"satld/internal/host/oom"
	"satld/internal/host/platform"
	"satld/jail/cgroup"
	"satld/jail/procstat"
	"satld/jail/reap"
)

// commandSetsid gives the runtime's commands their own session, so signals to the shim's
// session do not reach them.
const commandSetsid = true

func stat(pid int) (procstat.Stat, error) {
	b, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return procstat.Stat{}, err
	}
	return procstat.Parse(string(b))
}

// StartTicks returns when a process started, in the kernel's ticks since boot.
// Together with the pid it identifies a process. The error is ESRCH if the process
// has ended.
func StartTicks(pid int) (uint64, error) {
	s, err := stat(pid)
	if err != nil {
		return 0, err
	}
	if s.Ended {
		return 0, unix.ESRCH
	}
	return s.Start, nil
}

// migrateTicks returns the Ticks of a record, which have the same unit in all releases.
func migrateTicks(_ string, v Init) uint64 { return v.Ticks }

// StartTime returns when a process started, with an accuracy of about a second.
func StartTime(pid int) (time.Time, error) {
	ticks, err := StartTicks(pid)
	if err != nil {
		return time.Time{}, err
	}
	b, err := os.ReadFile("/proc/stat")
	if err != nil {
		return time.Time{}, err
	}
	_, rest, _ := strings.Cut(string(b), "\nbtime ")
	boot, err := strconv.ParseInt(strings.SplitN(rest, "\n", 2)[0], 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("read the time of boot: %w", err)
	}
	const ticksPerSecond = 100 // USER_HZ
	return time.Unix(boot, 0).Add(time.Duration(ticks) * time.Second / ticksPerSecond), nil
}

// OpenPidfd returns a pidfd of the process that StartTicks identifies. The error is
// ESRCH if that process has ended.
func OpenPidfd(pid int, ticks uint64) (*os.File, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "pidfd")
	if now, err := StartTicks(pid); err != nil || now != ticks {
		f.Close()
		return nil, unix.ESRCH
	}
	return f, nil
}

// watchNonChild watches a process that is not a child of this one. wait must be called once. It
// returns the exit code, or -1 if the process had ended before or the kernel does not report it.
func watchNonChild(pid int, ticks uint64) (wait func() int) {
	f, err := OpenPidfd(pid, ticks)
	if err != nil {
		return func() int { return -1 }
	}
	return func() int {
		defer f.Close()
		return waitPidfd(f, pid, ticks)
	}
}

func waitPidfd(f *os.File, pid int, ticks uint64) int {
	fds := []unix.PollFd{{Fd: int32(f.Fd()), Events: unix.POLLIN}}
	for {
		_, err := unix.Poll(fds, -1)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return -1
		}
		break
	}
	// The status can be read from the zombie, or, on newer kernels, after its
	// parent has reaped it. That may happen at any moment.
	for range 200 {
		if c, ok := zombieCode(pid, ticks); ok {
			return c
		}
		if c, ok := reapedCode(int(f.Fd())); ok {
			return c
		}
		_ = unix.Nanosleep(&unix.Timespec{Nsec: 5e6}, nil)
	}
	return -1
}

// zombieCode returns the exit code of a process that has not been reaped yet.
func zombieCode(pid int, ticks uint64) (int, bool) {
	s, err := stat(pid)
	if err != nil || !s.Ended || s.Start != ticks {
		return 0, false
	}
	return reap.Code(syscall.WaitStatus(s.WaitStatus)), true
}

// reapedCode returns the exit code of a process that has been reaped. Since Linux 6.15 the
// ioctl PIDFD_GET_INFO (linux/pidfd.h) returns it. On an older kernel reapedCode returns -1
// and true, because more attempts are useless.
func reapedCode(pidfd int) (int, bool) {
	const infoExit = 1 << 3
	var info struct {
		mask     uint64
		cgroupid uint64
		ids      [11]uint32
		exitCode int32
	}
	info.mask = infoExit
	const getInfo = 3<<30 | 64<<16 | 0xFF<<8 | 11 // _IOWR(PIDFS_IOCTL_MAGIC, 11, 64 bytes)
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(pidfd), getInfo, uintptr(unsafe.Pointer(&info)))
	if errno == 0 && info.mask&infoExit != 0 {
		return reap.Code(syscall.WaitStatus(info.exitCode)), true
	}
	return -1, errno != 0 && errno != unix.ESRCH
}

// commandLine returns the arguments of a process. They change when runc's init
// executes the container's command.
func commandLine(pid int) string {
	b, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	return string(b)
}

// Comm returns the base name of the program that the process executed last, cut to CommMax
// bytes. It is also known for a zombie, and "" after the process was reaped.
func Comm(pid int) string {
	b, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/comm")
	return strings.TrimSuffix(string(b), "\n")
}

// CommMax is the longest name that Comm returns, in bytes.
const CommMax = 15

// killCommand kills a command of the runtime and its descendants: it leads a
// process group (commandSetsid).
func killCommand(pid int) {
	syscall.Kill(-pid, syscall.SIGKILL)
	syscall.Kill(pid, syscall.SIGKILL)
}

func oomFile(pid int) string {
	if platform.OS == "freebsd" { // the fake FreeBSD tools of tests use no cgroups
		return ""
	}
	groups, err := cgroup.Of(pid)
	if err != nil {
		return ""
	}
	return cgroup.OOMFile(groups)
}

func (c *container) oomKills() oom.Kills {
	if c.init.OOMFile == "" {
		return oom.Kills{}
	}
	return cgroup.Kills(c.init.OOMFile)
}

// reapAny reaps a child that has ended, or returns 0.
func reapAny(ws *syscall.WaitStatus) (pid int, err error) {
	return syscall.Wait4(-1, ws, syscall.WNOHANG, nil)
}

// resumeSuspended does nothing, because Linux ignores Ctrl-Z for the leader of a session.
func (*reaper) resumeSuspended() {}
