// SPDX-License-Identifier: BSD-2-Clause

package harness

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// kinfo is struct kinfo_proc of sys/user.h.
type kinfo struct {
	_         [72]byte
	Pid, Ppid int32
	_         [184]byte
	Pages     int64 // resident
	_         [56]byte
	Micros    int64 // of CPU time
	_         [52]byte
	State     uint8
	_         [58]byte
	Comm      [20]byte
	_         [125]byte
	Jail      int32
	_         [44]byte
	PeakKiB   int64
	_         [440]byte
}

// stateLetters has the letter of ps(1) for each kinfo.State.
const stateLetters = "?RRSTZWL"

func readKinfo(oid string, args ...int) ([]kinfo, error) {
	raw, err := unix.SysctlRaw(oid, args...)
	for errors.Is(err, unix.ENOMEM) { // the list has grown since its size was read
		raw, err = unix.SysctlRaw(oid, args...)
	}
	if err != nil {
		return nil, fmt.Errorf("sysctl %s: %w", oid, err)
	}
	all := make([]kinfo, len(raw)/binary.Size(kinfo{}))
	_, err = binary.Decode(raw, binary.NativeEndian, all)
	return all, err
}

func kinfoOf(pid int) (k kinfo, found bool) {
	all, err := readKinfo("kern.proc.pid", pid)
	if err != nil || len(all) == 0 {
		return k, false
	}
	return all[0], true
}

func procsWhere(want func(kinfo) bool) (list []Proc) {
	all, err := readKinfo("kern.proc.proc")
	if err != nil {
		panic(err) // an empty list would let checks for leftovers pass
	}
	for _, k := range all {
		if !want(k) {
			continue
		}
		p := Proc{Pid: int(k.Pid), Ppid: int(k.Ppid), Comm: unix.ByteSliceToString(k.Comm[:]), State: string(stateLetters[k.State])}
		if p.State != "Z" { // as on Linux, a zombie has no command line
			args, _ := unix.SysctlRaw("kern.proc.args", p.Pid) // it may have ended
			p.setCommandLine(args)
		}
		list = append(list, p)
	}
	return list
}

func (freeBSD) processes() []Proc { return procsWhere(func(kinfo) bool { return true }) }

// ProcsBeside lists the other processes in the jail of a process.
func ProcsBeside(pid int) []Proc {
	first, found := kinfoOf(pid)
	if !found {
		return nil
	}
	return procsWhere(func(k kinfo) bool { return k.Jail == first.Jail && k.Pid != first.Pid })
}

// JailedChildren lists the children of a process that are in jails.
func JailedChildren(pid int) []Proc {
	return procsWhere(func(k kinfo) bool { return int(k.Ppid) == pid && k.Jail != 0 })
}

// ProcessAlive reports whether a process exists and is not a zombie.
func ProcessAlive(pid int) bool {
	k, found := kinfoOf(pid)
	return found && pid > 0 && stateLetters[k.State] != 'Z'
}

// Usage is what a process has used, without its children.
type Usage struct {
	Resident, Peak int // bytes
	CPU            time.Duration
}

// UsageOf returns the usage of a process that must exist.
func UsageOf(t *testing.T, pid int) Usage {
	t.Helper()
	k, found := kinfoOf(pid)
	if !found {
		t.Fatalf("process %d does not exist", pid)
	}
	return Usage{Resident: int(k.Pages) * os.Getpagesize(), Peak: int(k.PeakKiB) << 10, CPU: time.Duration(k.Micros) * time.Microsecond}
}

// LogPeak logs the daemon's highest resident memory.
func (d *Daemon) LogPeak(after string) {
	d.T.Helper()
	d.T.Logf("after %s: %+v", after, UsageOf(d.T, d.Cmd.Process.Pid))
}

// ProgramOf describes the file that a process runs. It fails if that has been replaced.
func ProgramOf(pid int) (os.FileInfo, error) {
	path, err := unix.SysctlArgs("kern.proc.pathname", pid)
	if err != nil {
		return nil, err
	}
	return os.Stat(path)
}
