// SPDX-License-Identifier: BSD-2-Clause

package seccomp

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"runtime"
	"slices"

	"github.com/elastic/go-seccomp-bpf/arch"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/net/bpf"
)

// Instruction is an instruction of a filter: a struct sock_filter on a little-endian
// machine.
type Instruction = uint64

// Return values of a filter (seccomp(2)).
const (
	killThread = 0
	enosys     = 0x0005_0000 | 38
	eperm      = 1
)

var actions = map[specs.LinuxSeccompAction]uint32{
	specs.ActKill: killThread, specs.ActKillThread: killThread, specs.ActKillProcess: 0x8000_0000,
	specs.ActTrap: 0x0003_0000, specs.ActErrno: 0x0005_0000, specs.ActTrace: 0x7ff0_0000,
	specs.ActLog: 0x7ffc_0000, specs.ActAllow: 0x7fff_0000,
}

// x32 marks system calls of amd64's ABI with 32-bit pointers. Few kernels support it, and
// filters never allow it.
const x32 = 0x4000_0000

// tables has the system calls of the architectures that satld runs on.
var tables = map[specs.Arch]*arch.Info{
	specs.ArchX86_64: arch.X86_64, specs.ArchX86: arch.I386, specs.ArchAARCH64: arch.AARCH64, specs.ArchARM: arch.ARM,
}

var native = map[string]specs.Arch{"amd64": specs.ArchX86_64, "arm64": specs.ArchAARCH64}

// rule is the return value for a system call whose arguments match all args.
type rule struct {
	ret  uint32
	args []specs.LinuxSeccompArg
}

// Compile compiles a filter. It acts like the filter that runc creates with libseccomp, with
// two exceptions. It also applies the profile to calls that the runtime's libseccomp is too
// old to know. And if several rules with different actions match, the strictest one applies.
func Compile(c *specs.LinuxSeccomp) ([]Instruction, error) {
	other, err := returnValue(c.DefaultAction, c.DefaultErrnoRet)
	if err != nil {
		return nil, err
	}
	for _, call := range c.Syscalls {
		if err := checkCall(call); err != nil {
			return nil, err
		}
	}
	// The architecture is loaded once. Each section returns, so the next one finds it.
	program := []bpf.Instruction{bpf.LoadAbsolute{Off: 4, Size: 4}}
	archs := append([]specs.Arch{native[runtime.GOARCH]}, c.Architectures...)
	for i, name := range archs {
		info := tables[name]
		if info == nil || slices.Contains(archs[:i], name) {
			continue
		}
		calls := section(c, info, other)
		if name == specs.ArchX86_64 {
			calls = append(skipIf(bpf.JumpLessThan, x32, []bpf.Instruction{bpf.RetConstant{Val: enosys}}), calls...)
		}
		calls = append([]bpf.Instruction{bpf.LoadAbsolute{Off: 0, Size: 4}}, calls...)
		program = append(program, skipIf(bpf.JumpNotEqual, uint32(info.ID), calls)...)
	}
	program = append(program, bpf.RetConstant{Val: killThread})
	raw, err := bpf.Assemble(program)
	if err != nil {
		return nil, fmt.Errorf("assemble seccomp filter: %w", err)
	}
	if len(raw) > 4096 { // BPF_MAXINSNS
		return nil, fmt.Errorf("seccomp filter has %d instructions, more than the kernel's limit of 4096", len(raw))
	}
	out := make([]Instruction, len(raw))
	for i, in := range raw {
		out[i] = uint64(in.Op) | uint64(in.Jt)<<16 | uint64(in.Jf)<<24 | uint64(in.K)<<32
	}
	return out, nil
}

func returnValue(action specs.LinuxSeccompAction, errno *uint) (uint32, error) {
	ret, ok := actions[action]
	switch {
	case action == specs.ActNotify:
		return 0, errors.New("the action SCMP_ACT_NOTIFY is not supported")
	case !ok:
		return 0, fmt.Errorf("unknown action %q", action)
	case action != specs.ActErrno && action != specs.ActTrace:
		return ret, nil
	case errno == nil:
		return ret | eperm, nil
	case *errno > 4095: // MAX_ERRNO
		return 0, fmt.Errorf("invalid errnoRet %d", *errno)
	}
	return ret | uint32(*errno), nil
}

func checkCall(call specs.LinuxSyscall) error {
	if len(call.Names) == 0 {
		return errors.New("an entry of syscalls has no names")
	}
	if _, err := returnValue(call.Action, call.ErrnoRet); err != nil {
		return fmt.Errorf("system call %s: %w", call.Names[0], err)
	}
	for _, a := range call.Args {
		if a.Index > 5 {
			return fmt.Errorf("system call %s: invalid index %d of an argument", call.Names[0], a.Index)
		}
		if _, ok := tests[a.Op]; !ok {
			return fmt.Errorf("system call %s: unknown operator %q", call.Names[0], a.Op)
		}
	}
	return nil
}

// section returns the code for the system calls of one architecture. The number of the call is
// already loaded.
func section(c *specs.LinuxSeccomp, info *arch.Info, other uint32) []bpf.Instruction {
	rules, last := rulesOf(c, info, other)
	wide := info == arch.X86_64 || info == arch.AARCH64
	var spans []span
	next := uint32(0) // the first call that is not handled yet
	until := func(nr uint32, r []rule) {
		if nr >= next {
			spans = append(spans, span{nr, evaluate(r, other, wide)})
			next = nr + 1
		}
	}
	for calls := slices.Sorted(maps.Keys(rules)); len(calls) > 0; {
		first, n := calls[0], 1
		for n < len(calls) && calls[n] == first+uint32(n) && sameAction(rules[first], rules[calls[n]]) {
			n++
		}
		if first > 0 {
			until(first-1, nil)
		}
		until(calls[n-1], rules[first])
		calls = calls[n:]
	}
	until(last, nil)
	// Calls that are newer than the profile fail with ENOSYS, so that programs can avoid
	// them, unless the profile allows unknown calls. runc does the same.
	if other < actions[specs.ActTrace] || other >= actions[specs.ActKillProcess] {
		other = enosys
	}
	return search(append(spans, span{math.MaxUint32, evaluate(nil, other, wide)}))
}

// span is the code for the calls after those of the previous span, up to last.
type span struct {
	last uint32
	code []bpf.Instruction
}

// search returns a binary search for the span of the loaded call. Each probe installs the filter,
// and the kernel then runs it once for every system call.
func search(spans []span) []bpf.Instruction {
	if len(spans) == 1 {
		return spans[0].code
	}
	half := len(spans) / 2
	return append(skipIf(bpf.JumpGreaterThan, spans[half-1].last, search(spans[:half])), search(spans[half:])...)
}

// sameAction reports whether two calls have the same return value, whatever their arguments.
func sameAction(a, b []rule) bool {
	return len(a[0].args) == 0 && len(b[0].args) == 0 && a[0].ret == b[0].ret
}

// rulesOf returns the rules by the number of the call, and the highest number that the
// profile names.
func rulesOf(c *specs.LinuxSeccomp, info *arch.Info, other uint32) (rules map[uint32][]rule, last uint32) {
	rules = make(map[uint32][]rule)
	for _, call := range c.Syscalls {
		ret, _ := returnValue(call.Action, call.ErrnoRet) // checked
		for _, name := range call.Names {
			if info == arch.I386 && ret != other {
				if mux, n := multiplexer(name); n > 0 {
					nr := uint32(info.SyscallNames[mux])
					last = max(last, nr)
					rules[nr] = append(rules[nr], rule{ret, []specs.LinuxSeccompArg{{Value: n, Op: specs.OpEqualTo}}})
				}
			}
			n, ok := info.SyscallNames[name]
			if !ok {
				continue
			}
			nr := uint32(n)
			last = max(last, nr)
			if ret == other { // runc ignores these
				continue
			}
			if !repeats(call.Args) {
				rules[nr] = append(rules[nr], rule{ret, call.Args})
				continue
			}
			for i := range call.Args { // two conditions on one argument are alternatives, as in runc
				rules[nr] = append(rules[nr], rule{ret, call.Args[i : i+1]})
			}
		}
	}
	for nr, r := range rules {
		// A rule without conditions replaces the others. Otherwise the strictest is first:
		// the kernel orders actions as signed numbers.
		if i := slices.IndexFunc(r, func(r rule) bool { return len(r.args) == 0 }); i >= 0 {
			rules[nr] = r[i : i+1]
			continue
		}
		slices.SortStableFunc(r, func(a, b rule) int { return cmp.Compare(int32(a.ret), int32(b.ret)) })
	}
	return rules, last
}

func repeats(args []specs.LinuxSeccompArg) bool {
	var seen [6]bool
	for _, a := range args {
		if seen[a.Index] {
			return true
		}
		seen[a.Index] = true
	}
	return false
}

// multiplexer returns the i386 call that can perform the call name, and its first argument for
// that (socketcall(2), ipc(2)). n is 0 if there is none.
func multiplexer(name string) (mux string, n uint64) {
	if i := slices.Index(socketCalls, name); i >= 0 {
		return "socketcall", uint64(i + 1)
	}
	return "ipc", ipcCalls[name]
}

var (
	socketCalls = []string{
		"socket", "bind", "connect", "listen", "accept", "getsockname", "getpeername", "socketpair", "send", "recv", "sendto",
		"recvfrom", "shutdown", "setsockopt", "getsockopt", "sendmsg", "recvmsg", "accept4", "recvmmsg", "sendmmsg",
	}
	ipcCalls = map[string]uint64{
		"semop": 1, "semget": 2, "semctl": 3, "semtimedop": 4, "msgsnd": 11, "msgrcv": 12, "msgget": 13, "msgctl": 14,
		"shmat": 21, "shmdt": 22, "shmget": 23, "shmctl": 24,
	}
)

// skipIf returns block preceded by a jump that skips it if the test is true.
func skipIf(test bpf.JumpTest, value uint32, block []bpf.Instruction) []bpf.Instruction {
	jump := []bpf.Instruction{bpf.JumpIf{Cond: test, Val: value, SkipFalse: 1}, bpf.Jump{Skip: uint32(len(block))}}
	if len(block) <= math.MaxUint8 {
		jump = []bpf.Instruction{bpf.JumpIf{Cond: test, Val: value, SkipTrue: uint8(len(block))}}
	}
	return append(jump, block...)
}

// evaluate returns code that returns the value of the first rule that matches, or other.
// Unless wide is set, it compares only the lower half of arguments.
func evaluate(rules []rule, other uint32, wide bool) (out []bpf.Instruction) {
	for _, r := range rules {
		block := []bpf.Instruction{bpf.RetConstant{Val: r.ret}}
		for _, a := range r.args {
			test := condition(a, uint8(len(block)))
			if !wide {
				test = condition32(a, uint8(len(block)))
			}
			block = append(test, block...)
		}
		if out = append(out, block...); len(r.args) == 0 {
			return out
		}
	}
	return append(out, bpf.RetConstant{Val: other})
}

// tests contains the comparison of an argument's lower half for each operator.
var tests = map[specs.LinuxSeccompOperator]bpf.JumpTest{
	specs.OpEqualTo: bpf.JumpEqual, specs.OpMaskedEqual: bpf.JumpEqual, specs.OpNotEqual: bpf.JumpNotEqual,
	specs.OpGreaterThan: bpf.JumpGreaterThan, specs.OpGreaterEqual: bpf.JumpGreaterOrEqual,
	specs.OpLessThan: bpf.JumpLessThan, specs.OpLessEqual: bpf.JumpLessOrEqual,
}

// condition32 returns code that continues if the lower half of an argument matches a, and
// otherwise skips more instructions after this code.
func condition32(a specs.LinuxSeccompArg, more uint8) []bpf.Instruction {
	out := []bpf.Instruction{bpf.LoadAbsolute{Off: argument(a), Size: 4}}
	value := uint32(a.Value)
	if a.Op == specs.OpMaskedEqual {
		out, value = append(out, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: value}), uint32(a.ValueTwo)
	}
	return append(out, bpf.JumpIf{Cond: tests[a.Op], Val: value, SkipFalse: more})
}

// argument returns the offset of an argument's lower half in struct seccomp_data.
func argument(a specs.LinuxSeccompArg) uint32 { return 16 + 8*uint32(a.Index) }

// condition is like condition32 for the whole argument. It compares the upper half first, and
// the lower half only if necessary.
func condition(a specs.LinuxSeccompArg, more uint8) []bpf.Instruction {
	low := condition32(a, more)
	rest := uint8(len(low))
	out := []bpf.Instruction{bpf.LoadAbsolute{Off: argument(a) + 4, Size: 4}}
	value := uint32(a.Value >> 32)
	switch a.Op {
	case specs.OpMaskedEqual:
		out, value = append(out, bpf.ALUOpConstant{Op: bpf.ALUOpAnd, Val: value}), uint32(a.ValueTwo>>32)
		fallthrough
	case specs.OpEqualTo:
		out = append(out, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipFalse: rest + more})
	case specs.OpNotEqual:
		out = append(out, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipFalse: rest})
	case specs.OpGreaterThan, specs.OpGreaterEqual:
		out = append(out, bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: value, SkipTrue: rest + 1}, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipFalse: rest + more})
	case specs.OpLessThan, specs.OpLessEqual:
		out = append(out, bpf.JumpIf{Cond: bpf.JumpGreaterThan, Val: value, SkipTrue: rest + 1 + more}, bpf.JumpIf{Cond: bpf.JumpEqual, Val: value, SkipFalse: rest})
	}
	return append(out, low...)
}
