// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func (kernel) Number(_ context.Context, oid string) (int, error) {
	raw, err := unix.SysctlRaw(oid)
	if err == nil && !slices.Contains([]int{1, 4, 8}, len(raw)) {
		err = fmt.Errorf("%d bytes are no number", len(raw))
	}
	n := 0
	for _, b := range slices.Backward(raw) {
		n = n<<8 | int(b)
	}
	return n, os.NewSyscallError("sysctl "+oid, err)
}

func (kernel) Text(_ context.Context, oid string) (string, error) {
	raw, err := readSysctl(oid)
	return unix.ByteSliceToString(raw), err
}

// SetNumber sets a sysctl of the type int, for the jail of the calling thread.
func SetNumber(oid string, value int32) error {
	const sysctlByName = 570 // __sysctlbyname(name, length, old, oldlen, new, newlen)
	//nolint:gosec // the kernel only reads them
	_, _, errno := unix.Syscall6(sysctlByName, uintptr(unsafe.Pointer(&cString(oid)[0])), uintptr(len(oid)), 0, 0, uintptr(unsafe.Pointer(&value)), unsafe.Sizeof(value))
	if errno != 0 {
		return os.NewSyscallError("sysctl "+oid, errno)
	}
	return nil
}

// whileGrowing repeats the reading of a value that has grown since the kernel told its size.
func whileGrowing(read func() ([]byte, error)) (raw []byte, err error) {
	for range 100 {
		if raw, err = read(); !errors.Is(err, unix.ENOMEM) {
			break
		}
	}
	return raw, err
}

func readSysctl(oid string) ([]byte, error) {
	raw, err := whileGrowing(func() ([]byte, error) { return unix.SysctlRaw(oid) })
	return raw, os.NewSyscallError("sysctl "+oid, err)
}

func (kernel) HasModule(_ context.Context, name string) (bool, error) {
	err := callWith(unix.SYS_MODFIND, name)
	if errors.Is(err, unix.ENOENT) {
		return false, nil
	}
	return err == nil, os.NewSyscallError("modfind "+name, err)
}

func (kernel) Jails(context.Context) (all []Jail, err error) {
	const includeDying = 8 // JAIL_DYING
	last, dying, name, path := make([]byte, 4), make([]byte, 4), make([]byte, 256), make([]byte, unix.PathMax)
	for {
		jid, err := jailGet(includeDying, cString("lastjid"), last, cString("dying"), dying, cString("name"), name, cString("path"), path)
		if errors.Is(err, unix.ENOENT) {
			return all, nil
		} else if err != nil {
			return nil, err
		}
		all = append(all, Jail{int(jid), unix.ByteSliceToString(name), binary.NativeEndian.Uint32(dying) != 0, unix.ByteSliceToString(path)})
		if _, err := binary.Encode(last, binary.NativeEndian, jid); err != nil {
			return nil, err
		}
	}
}

// jailGet calls jail_get(2) with pairs of a parameter's name and value.
func jailGet(flags uintptr, params ...[]byte) (jid int32, err error) {
	list := make([]unix.Iovec, len(params))
	for i, p := range params {
		list[i].Base = &p[0]
		list[i].SetLen(len(p))
	}
	n, _, errno := unix.Syscall(unix.SYS_JAIL_GET, uintptr(unsafe.Pointer(&list[0])), uintptr(len(list)), flags) //nolint:gosec // each value has its length
	if errno != 0 {
		return 0, os.NewSyscallError("jail_get", errno)
	}
	return int32(n), nil //nolint:gosec // it returns an int
}

// process is struct kinfo_proc.
type process struct {
	_        [72]byte
	pid      int32
	_        [252]byte
	micros   int64 // of CPU time
	_        unix.Timeval
	children unix.Timeval
	_        [20]byte
	state    uint8
	_        [203]byte
	jid      int32
	_        [492]byte
}

func processesOf(jid int) (all []*process, err error) {
	const size = int(unsafe.Sizeof(process{}))
	raw, err := readSysctl("kern.proc.proc")
	for one := range slices.Chunk(raw, size) {
		if len(one) != size || int(binary.NativeEndian.Uint32(one)) != size {
			return nil, fmt.Errorf("sysctl kern.proc.proc: this kernel's struct kinfo_proc does not have %d bytes", size)
		}
		if p := (*process)(unsafe.Pointer(&one[0])); int(p.jid) == jid { //nolint:gosec // it has that size
			all = append(all, p)
		}
	}
	return all, err
}

func (kernel) Processes(_ context.Context, jid int) (pids []int, err error) {
	const zombie = 5
	all, err := processesOf(jid)
	for _, p := range all {
		if p.state != zombie {
			pids = append(pids, int(p.pid))
		}
	}
	slices.Sort(pids)
	return pids, err
}

func (kernel) CPUTime(_ context.Context, jail string) (sum time.Duration, err error) {
	jid, err := jailGet(0, cString("name"), cString(jail))
	if err != nil {
		return 0, err
	}
	all, err := processesOf(int(jid))
	for _, p := range all {
		sum += time.Duration(p.micros)*time.Microsecond + time.Duration(p.children.Nano())
	}
	return sum, err
}

func (kernel) Accounts(_ context.Context, jail string) ([]string, error) {
	in, out := cString("jail:"+jail), make([]byte, 4096)
	//nolint:gosec // both buffers have their lengths
	_, _, errno := unix.Syscall6(unix.SYS_RCTL_GET_RACCT, uintptr(unsafe.Pointer(&in[0])), uintptr(len(in)), uintptr(unsafe.Pointer(&out[0])), uintptr(len(out)), 0, 0)
	if errno != 0 {
		return nil, os.NewSyscallError("rctl_get_racct", errno)
	}
	return strings.Split(unix.ByteSliceToString(out), ","), nil
}

func (kernel) Mounts(context.Context) (all []Mount, err error) {
	var list []unix.Statfs_t
	n := 0
	for n >= len(list) { // a full list may lack some
		list = make([]unix.Statfs_t, 2*n+32)
		if n, err = unix.Getfsstat(list, unix.MNT_NOWAIT); err != nil {
			return nil, os.NewSyscallError("getfsstat", err)
		}
	}
	for i := range n {
		m := &list[i]
		all = append(all, Mount{unix.ByteSliceToString(m.Mntfromname[:]), unix.ByteSliceToString(m.Mntonname[:]), unix.ByteSliceToString(m.Fstypename[:])})
	}
	return all, nil
}
