// SPDX-License-Identifier: BSD-2-Clause

//go:build !fakefreebsd

package jail

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"testing"
	"unsafe"

	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"

	"satld/jail/seccomp"
)

// everyOperator is a profile with each kind of condition and action, for calls that
// neither runc nor sleep needs.
const everyOperator = `{"defaultAction": "SCMP_ACT_ALLOW", "archMap": [
	{"architecture": "SCMP_ARCH_X86_64", "subArchitectures": ["SCMP_ARCH_X86", "SCMP_ARCH_X32"]},
	{"architecture": "SCMP_ARCH_AARCH64", "subArchitectures": ["SCMP_ARCH_ARM"]}], "syscalls": [
	{"names": ["msync", "no_such_call"], "action": "SCMP_ACT_LOG"},
	{"names": ["mincore"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_LT"}]},
	{"names": ["getpriority"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_LE"}]},
	{"names": ["setpriority"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_GT"}]},
	{"names": ["sched_getparam"], "action": "SCMP_ACT_LOG", "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_GE"}]},
	{"names": ["sched_setparam"], "action": "SCMP_ACT_TRAP", "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_EQ"}, {"index": 0, "value": 5, "op": "SCMP_CMP_NE"}]},
	{"names": ["swapon"], "action": "SCMP_ACT_ERRNO", "errnoRet": 5, "args": [{"index": 1, "value": 4294967301, "op": "SCMP_CMP_NE"}]},
	{"names": ["swapoff"], "action": "SCMP_ACT_KILL_PROCESS", "args": [{"index": 1, "value": 4294967301, "valueTwo": 4294967300, "op": "SCMP_CMP_MASKED_EQ"}]},
	{"names": ["acct"], "action": "SCMP_ACT_TRACE", "args": [{"index": 0, "value": 5, "op": "SCMP_CMP_EQ"}, {"index": 0, "value": 6, "op": "SCMP_CMP_EQ"}]},
	{"names": ["sethostname"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 1, "value": 5, "op": "SCMP_CMP_EQ"}]},
	{"names": ["sethostname"], "action": "SCMP_ACT_ERRNO"},
	{"names": ["listen"], "action": "SCMP_ACT_ERRNO", "args": [{"index": 0, "value": 38, "op": "SCMP_CMP_EQ"}]},
	{"names": ["accept4", "semop"], "action": "SCMP_ACT_KILL"}]}`

// A probe's filter makes the same decisions as the one that runc gives the container.
func TestFilterMatchesRunc(t *testing.T) {
	n := newNode(t)
	for name, change := range map[string]func(*Spec){
		"default":         func(*Spec) {},
		"default, traced": func(s *Spec) { s.CapAdd = []string{"SYS_ADMIN", "SYS_PTRACE", "BPF"} },
		"every operator":  func(s *Spec) { s.Seccomp = everyOperator },
	} {
		t.Run(name, func(t *testing.T) {
			s := n.spec("")
			s.Args = []string{"sleep", "1000"}
			change(&s)
			n.start(s)
			pid, _, err := n.Running(t.Context(), s.ID)
			if err != nil {
				t.Fatal(err)
			}
			// Wait until the program has replaced runc. A trace that begins earlier
			// ends with runc's threads, and then blocks forever.
			eventually(t, "the container's program to run", func() bool {
				cmdline, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
				return string(cmdline) == "sleep\x001000\x00"
			})
			raw, err := filterOf(pid)
			if errors.Is(err, unix.EIO) || errors.Is(err, unix.EACCES) {
				t.Skipf("SKIPPED: this kernel does not show filters (CONFIG_CHECKPOINT_RESTORE): %v", err)
			}
			if err != nil {
				t.Fatal(err)
			}
			config, err := n.dir.Bundle(s.ID)
			if err != nil {
				t.Fatal(err)
			}
			ours, err := seccomp.Compile(config.Linux.Seccomp)
			if err != nil {
				t.Fatal(err)
			}
			t.Logf("runc's has %d instructions, ours %d", len(raw), len(ours))
			compareFilters(t, machine(t, raw), machine(t, ours))
		})
	}
}

// compareFilters compares two filters for all system calls that libseccomp knows on this
// architecture.
func compareFilters(t *testing.T, theirs, ours *bpf.VM) {
	t.Helper()
	values := []uint64{0, 4, 5, 6, 38, 1<<32 + 4, 1<<32 + 5, 1<<32 + 6, 1<<33 + 1, 0x7e020000, 0xffffffff}
	compare := func(arch, nr uint32) {
		for i := range len(values) * len(values) {
			args := [6]uint64{values[i/len(values)], values[i%len(values)]}
			call := binary.BigEndian.AppendUint32(nil, nr) // struct seccomp_data
			call = append(binary.BigEndian.AppendUint32(call, arch), make([]byte, 8)...)
			for _, v := range args {
				if arch == unix.AUDIT_ARCH_I386 || arch == unix.AUDIT_ARCH_ARM {
					v = uint64(uint32(v))
				}
				call = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(call, uint32(v)), uint32(v>>32))
			}
			want, err := theirs.Run(call)
			if err != nil {
				t.Fatal(err)
			}
			got, err := ours.Run(call)
			if err != nil {
				t.Fatal(err)
			}
			if got != want {
				t.Errorf("call %#x of architecture %#x with %#x: %#x, and %#x by runc's filter", nr, arch, args[:2], got, want)
				return
			}
		}
	}
	// Leave out uretprobe and the calls since Linux 5.17: whether they are known
	// depends on the version of libseccomp.
	const known, uretprobe = 449, 335
	for _, arch := range []uint32{unix.AUDIT_ARCH_X86_64, unix.AUDIT_ARCH_I386, unix.AUDIT_ARCH_AARCH64, unix.AUDIT_ARCH_ARM} {
		for nr := range uint32(known) {
			if arch != unix.AUDIT_ARCH_X86_64 || nr != uretprobe {
				compare(arch, nr)
			}
		}
	}
}

// machine runs a filter. Unlike the kernel's it loads in network byte order.
func machine(t *testing.T, filter []seccomp.Instruction) *bpf.VM {
	t.Helper()
	raw := make([]bpf.RawInstruction, len(filter))
	for i, in := range filter {
		raw[i] = bpf.RawInstruction{Op: uint16(in), Jt: uint8(in >> 16), Jf: uint8(in >> 24), K: uint32(in >> 32)}
	}
	program, ok := bpf.Disassemble(raw)
	if !ok {
		t.Fatalf("unknown instruction: %v", program)
	}
	vm, err := bpf.NewVM(program)
	if err != nil {
		t.Fatal(err)
	}
	return vm
}

// filterOf returns the first filter that a process installed (ptrace(2),
// PTRACE_SECCOMP_GET_FILTER).
func filterOf(pid int) ([]seccomp.Instruction, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const seize, interrupt, getFilter = 0x4206, 0x4207, 0x420c
	ptrace := func(request, offset uintptr, data unsafe.Pointer) (int, error) {
		n, _, errno := unix.Syscall6(unix.SYS_PTRACE, request, uintptr(pid), offset, uintptr(data), 0, 0)
		if errno != 0 {
			return 0, errno
		}
		return int(n), nil
	}
	if _, err := ptrace(seize, 0, nil); err != nil {
		return nil, err
	}
	defer ptrace(unix.PTRACE_DETACH, 0, nil)
	if _, err := ptrace(interrupt, 0, nil); err != nil {
		return nil, err
	}
	if _, err := unix.Wait4(pid, nil, 0, nil); err != nil {
		return nil, err
	}
	size, err := ptrace(getFilter, 0, nil)
	if err != nil || size == 0 {
		return nil, err
	}
	filter := make([]seccomp.Instruction, size)
	_, err = ptrace(getFilter, 0, unsafe.Pointer(&filter[0]))
	return slices.Clip(filter), err
}
