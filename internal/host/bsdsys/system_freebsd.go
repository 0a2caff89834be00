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

// setNumber sets a sysctl of the type int, for the jail of the calling thread.
func setNumber(oid string, value int32) error {
	return setSysctl(oid, binary.NativeEndian.AppendUint32(nil, uint32(value))) //nolint:gosec // keeps its bits
}

func setSysctl(oid string, value []byte) error {
	const sysctlByName = 570 // __sysctlbyname(name, length, old, oldlen, new, newlen)
	//nolint:gosec // the kernel only reads them
	_, _, errno := unix.Syscall6(sysctlByName, uintptr(unsafe.Pointer(&cString(oid)[0])), uintptr(len(oid)), 0, 0, uintptr(unsafe.Pointer(&value[0])), uintptr(len(value)))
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
