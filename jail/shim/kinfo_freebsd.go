// SPDX-License-Identifier: BSD-2-Clause

package shim

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"golang.org/x/sys/unix"
)

// kinfo is a struct kinfo_proc (sys/user.h). Its layout is part of the kernel's
// interface, and the same on all 64-bit platforms.
type kinfo []byte

// Offsets of its members.
const (
	kiSize  = 1088
	kiStart = 336 // struct timeval
	kiStat  = 388 // char
	kiComm  = 447 // char[20], the base name of what was executed last
	kiJail  = 592 // int
)

const zombie = 5 // SZOMB (sys/proc.h)

// procOf reads the sysctl kern.proc.pid. The error is ESRCH if the process was reaped.
func procOf(pid int) (kinfo, error) {
	k, err := unix.SysctlRaw("kern.proc.pid", pid)
	if err != nil {
		return nil, err
	}
	if len(k) == 0 {
		return nil, unix.ESRCH
	}
	if len(k) < kiSize {
		return nil, fmt.Errorf("read sysctl kern.proc.pid.%d: only %d bytes", pid, len(k))
	}
	return k, nil
}

// start returns when the process started, in microseconds since the epoch. The kernel adds the
// current boot time at each read, so the value changes whenever the clock is set.
func (k kinfo) start() uint64 {
	sec, usec := binary.LittleEndian.Uint64(k[kiStart:]), binary.LittleEndian.Uint64(k[kiStart+8:])
	return sec*1e6 + usec
}

func (k kinfo) jail() int { return int(binary.LittleEndian.Uint32(k[kiJail:])) }

func (k kinfo) zombie() bool { return k[kiStat] == zombie }

func (k kinfo) comm() string {
	name, _, _ := bytes.Cut(k[kiComm:kiComm+20], []byte{0})
	return string(name)
}
