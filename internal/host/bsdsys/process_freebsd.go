// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Process is struct kinfo_proc.
type Process struct {
	_        [72]byte
	pid      int32
	_        [252]byte
	micros   int64 // of CPU time
	started  unix.Timeval
	children unix.Timeval
	_        [20]byte
	state    uint8
	_        [58]byte
	command  [20]byte
	_        [125]byte
	jid      int32
	_        [492]byte
}

// States of a process.
const (
	runnable = 2 // SRUN
	stopped  = 4 // SSTOP
	zombie   = 5 // SZOMB
)

// Started changes whenever the clock is set, because the kernel adds the current boot time.
func (p *Process) Started() time.Time { return time.Unix(p.started.Unix()) }

// Zombie reports whether the process has ended.
func (p *Process) Zombie() bool { return p.state == zombie }

// Command returns the base name of what was executed last.
func (p *Process) Command() string { return unix.ByteSliceToString(p.command[:]) }

// Jail returns the number of its jail.
func (p *Process) Jail() int { return int(p.jid) }

// FindProcess returns ESRCH if the process was reaped.
func FindProcess(pid int) (*Process, error) {
	all, err := decodeProcesses(unix.SysctlRaw("kern.proc.pid", pid))
	if len(all) == 0 {
		return nil, cmp.Or(err, error(unix.ESRCH))
	}
	return all[0], nil
}

func processesOf(jid int) ([]*Process, error) {
	all, err := decodeProcesses(readSysctl("kern.proc.proc"))
	return slices.DeleteFunc(all, func(p *Process) bool { return p.Jail() != jid }), err
}

func decodeProcesses(raw []byte, err error) (all []*Process, _ error) {
	const size = int(unsafe.Sizeof(Process{}))
	for one := range slices.Chunk(raw, size) {
		if len(one) != size || int(binary.NativeEndian.Uint32(one)) != size {
			return nil, fmt.Errorf("sysctl kern.proc: this kernel's struct kinfo_proc does not have %d bytes", size)
		}
		all = append(all, (*Process)(unsafe.Pointer(&one[0]))) //nolint:gosec // it has that size
	}
	return all, err
}

func (kernel) Processes(_ context.Context, jid int) ([]int, error) { return pidsOf(jid, zombie) }

func (kernel) Unstopped(_ context.Context, jid int) ([]int, error) {
	return pidsOf(jid, zombie, stopped)
}

func pidsOf(jid int, except ...uint8) (pids []int, err error) {
	all, err := processesOf(jid)
	for _, p := range all {
		if !slices.Contains(except, p.state) {
			pids = append(pids, int(p.pid))
		}
	}
	slices.Sort(pids)
	return pids, err
}

func (kernel) CPUTime(_ context.Context, jail string) (time.Duration, error) {
	jid, err := jailGet(0, cString("name"), cString(jail))
	if err != nil {
		return 0, err
	}
	return cpuTimeOf(int(jid))
}

func cpuTimeOf(jid int) (sum time.Duration, err error) {
	all, err := processesOf(jid)
	for _, p := range all {
		sum += time.Duration(p.micros)*time.Microsecond + time.Duration(p.children.Nano())
	}
	return sum, err
}
