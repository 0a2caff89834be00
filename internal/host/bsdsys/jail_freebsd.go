// SPDX-License-Identifier: BSD-2-Clause

package bsdsys

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Flags of sys/jail.h.
const (
	jailCreate = 1 << iota
	jailUpdate
	jailAttach
	jailDying
)

func (kernel) Jails(context.Context) (all []Jail, err error) {
	last, dying, name, path := make([]byte, 4), make([]byte, 4), make([]byte, 256), make([]byte, unix.PathMax)
	for {
		jid, err := jailGet(jailDying, cString("lastjid"), last, cString("dying"), dying, cString("name"), name, cString("path"), path)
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

func (kernel) RemoveJail(_ context.Context, name string) error {
	jid, err := jailGet(0, cString("name"), cString(name))
	if err == nil {
		if _, _, errno := unix.Syscall(unix.SYS_JAIL_REMOVE, uintptr(jid), 0, 0); errno != 0 { //nolint:gosec // it is positive
			err = os.NewSyscallError("jail_remove", errno)
		}
	}
	if err != nil {
		return fmt.Errorf("remove jail %s: %w", name, err)
	}
	return nil
}

// JailID returns the number of a jail, which may be dying.
func JailID(name string) (int, error) {
	jid, err := jailGet(jailDying, cString("name"), cString(name))
	return int(jid), err
}

// AllowChildren sets children.max of a jail, and returns the jail's number.
func AllowChildren(name string, n uint32) (int, error) {
	jid, err := jailSet(jailUpdate, cString("name"), cString(name), cString("children.max"), binary.NativeEndian.AppendUint32(nil, n))
	if err != nil {
		return 0, fmt.Errorf("set children.max of jail %s: %w", name, err)
	}
	return int(jid), nil
}

// EnterJail moves this process into a jail, whose processes cannot trace it.
func EnterJail(jid int) error {
	runtime.LockOSThread() // other threads see the new jail slightly later
	if err := forbidTracing(); err != nil {
		return fmt.Errorf("forbid tracing: %w", err)
	}
	if _, _, errno := unix.Syscall(unix.SYS_JAIL_ATTACH, uintptr(jid), 0, 0); errno != 0 { //nolint:gosec // it is positive
		return fmt.Errorf("attach to jail %d: %w", jid, errno)
	}
	return nil
}

// forbidTracing keeps the jail's processes from controlling this one. procctl(2) refuses that while a process is traced,
// so it first ends a trace that it has inherited from `ktrace -i`.
func forbidTracing() error {
	const (
		ktropClear, ktrfacMask = 1, 0x00ffffff // sys/ktrace.h
		procTraceCtl           = 7             // sys/procctl.h
	)
	pid, disable := uintptr(os.Getpid()), int32(2)
	if _, _, errno := unix.Syscall6(unix.SYS_KTRACE, 0, ktropClear, ktrfacMask, pid, 0, 0); errno != 0 && errno != unix.ENOSYS {
		return os.NewSyscallError("ktrace", errno)
	}
	if _, _, errno := unix.Syscall6(unix.SYS_PROCCTL, 0, pid, procTraceCtl, uintptr(unsafe.Pointer(&disable)), 0, 0); errno != 0 { //nolint:gosec // the kernel only reads it
		return os.NewSyscallError("procctl", errno)
	}
	return nil
}

// EnterNewJail moves this process into a new child of its jail, which has a single IPv4 address.
func EnterNewJail(name string, addr netip.Addr) error {
	_, err := jailSet(jailCreate|jailAttach, cString("name"), cString(name), cString("ip4.addr"), addr.AsSlice())
	return err
}

func jailGet(flags uintptr, params ...[]byte) (jid int32, err error) {
	jid, err = callJail(unix.SYS_JAIL_GET, flags, params)
	return jid, os.NewSyscallError("jail_get", err)
}

func jailSet(flags uintptr, params ...[]byte) (jid int32, err error) {
	why := make([]byte, 256)
	if jid, err = callJail(unix.SYS_JAIL_SET, flags, append(params, cString("errmsg"), why)); err != nil {
		return 0, fmt.Errorf("%w: %s", err, unix.ByteSliceToString(why))
	}
	return jid, nil
}

// callJail passes pairs of a parameter's name and value.
func callJail(trap, flags uintptr, params [][]byte) (jid int32, err error) {
	list := make([]unix.Iovec, len(params))
	for i, p := range params {
		list[i].Base = &p[0]
		list[i].SetLen(len(p))
	}
	n, _, errno := unix.Syscall(trap, uintptr(unsafe.Pointer(&list[0])), uintptr(len(list)), flags) //nolint:gosec // each value has its length
	if errno != 0 {
		return 0, errno
	}
	return int32(n), nil //nolint:gosec // it returns an int
}
