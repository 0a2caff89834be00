// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
)

// StartTicks returns when a process started, in microseconds since boot. Together with the pid
// it identifies a process, even if the clock is set. The error is ESRCH if the process has ended.
func StartTicks(pid int) (uint64, error) {
	for {
		before, err := bootTime()
		if err != nil {
			return 0, err
		}
		started, err := StartTime(pid)
		if err != nil {
			return 0, err
		}
		after, err := bootTime()
		if err != nil {
			return 0, err
		}
		if before.Equal(after) { // otherwise the clock was set between the reads
			return uint64(started.Sub(before).Microseconds()), nil
		}
	}
}

func bootTime() (time.Time, error) {
	tv, err := unix.SysctlTimeval("kern.boottime")
	if err != nil {
		return time.Time{}, fmt.Errorf("read sysctl kern.boottime: %w", err)
	}
	return time.Unix(tv.Unix()), nil
}

// StartTime returns when a process started, by the clock's current setting.
func StartTime(pid int) (time.Time, error) {
	k, err := bsdsys.FindProcess(pid)
	if err != nil {
		return time.Time{}, err
	}
	if k.Zombie() {
		return time.Time{}, unix.ESRCH
	}
	return k.Started(), nil
}

// epochTicks is 20 years in microseconds: more than an uptime, less than the time since the epoch.
const epochTicks = 20 * 365 * 24 * 3600 * 1e6

// migrateTicks returns the Ticks of a container's record in the unit of StartTicks. Shims of
// earlier releases record the time since the epoch, which identifies nothing once the clock is
// set. Their process is recognised by its jail instead, which is removed when the process ends.
func migrateTicks(id string, v Init) uint64 {
	if v.Ticks < epochTicks {
		return v.Ticks
	}
	ticks, err := StartTicks(v.Pid)
	if err != nil || !inJail(v.Pid, id) {
		return v.Ticks // matches no process
	}
	return ticks
}

// inJail reports whether a process exists and is in the named jail.
func inJail(pid int, name string) bool {
	k, err := bsdsys.FindProcess(pid)
	if err != nil {
		return false
	}
	jid, err := bsdsys.JailID(name)
	return err == nil && jid == k.Jail()
}
