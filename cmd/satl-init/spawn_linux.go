// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"runtime"
	"syscall"
	"unsafe"

	"satld/jail/entry"
)

const (
	capVersion3    = 0x20080522
	prCapbsetDrop  = 24
	prSetKeepcaps  = 8
	prSetNoNewPriv = 38
	prCapAmbient   = 47
	prSetSeccomp   = 22
	modeFilter     = 2
	ambientRaise   = 2
	ambientClear   = 4
	cloneIntoGroup = 0x200000000
	sysClone3      = 435
	sysCloseRange  = 436

	closeRangeCloexec = 4

	usualSlack = 50_000 // ns that a timer may be late, by the kernel's default
)

// step is the step at which the child failed.
type step uintptr

const (
	stepNamespace step = iota
	stepSetsid
	stepRlimit
	stepBounding
	stepGroups
	stepGID
	stepFilter
	stepUID
	stepCaps
	stepAmbient
	stepNoNewPrivs
	stepChdir
	stepFork
	stepExec
)

var stepNames = [...]string{
	"enter the container's PID namespace", "start a session", "set a resource limit", "drop capabilities", "set the groups", "set the group",
	"filter system calls", "set the user", "set capabilities", "set ambient capabilities", "set no_new_privs", "change to the working directory",
	"fork", "exec",
}

// plan holds everything that the child needs. It is prepared before the fork, because the
// child must not allocate memory.
type plan struct {
	path       *byte
	argv, env  []*byte
	cwd        *byte
	groups     []uint32
	uid, gid   uintptr
	rlimits    []entry.Rlimit
	drop       [64]bool
	ambient    [64]bool
	capHeader  [2]uint32
	capData    [6]uint32
	noNewPrivs bool
	filter     filterProgram
	errors     int // a pipe for the step and errno of a failure; exec closes it
	namespace  int // a pidfd for the PID namespace to enter; 0 if satl-init is in it
	orphans    int // with namespace, a pipe on which the supervisors ask for a kill
}

// filterProgram is a struct sock_fprog (seccomp(2)).
type filterProgram struct {
	length uint16
	first  *uint64
}

func newFilter(instructions []uint64) (f filterProgram) {
	if len(instructions) > 0 {
		f.length, f.first = uint16(len(instructions)), &instructions[0]
	}
	return f
}

// spawn starts the command, and returns its pid after exec has succeeded.
func (h *helper) spawn() (int, error) {
	path, err := lookPath(h.req.Argv[0], h.req.Env, h.req.Cwd)
	if err != nil {
		return 0, err
	}
	p, err := newPlan(h.req, path)
	if err != nil {
		return 0, err
	}
	var pipe [2]int
	if err := syscall.Pipe2(pipe[:], syscall.O_CLOEXEC); err != nil {
		return 0, errors.New("pipe: " + err.Error())
	}
	p.errors = pipe[1]
	if h.req.Outside {
		var orphans [2]int
		if err := syscall.Pipe2(orphans[:], syscall.O_CLOEXEC); err != nil {
			return 0, errors.New("pipe: " + err.Error())
		}
		p.namespace, p.orphans = entry.PidFD, orphans[1]
		go h.killOnInput(orphans[0])
	}
	for fd := entry.ControlFD; fd < entry.TasksFD+int(h.req.Tasks); fd++ {
		syscall.CloseOnExec(fd)
	}

	pid, err := h.fork(p)
	syscall.Close(pipe[1])
	defer syscall.Close(pipe[0])
	if err != nil {
		return 0, err
	}
	var failure [2]uintptr // the step and the errno
	buf := (*[unsafe.Sizeof(failure)]byte)(unsafe.Pointer(&failure))
	if readFull(pipe[0], buf[:]) != nil { // exec has closed it
		return pid, nil
	}
	h.wait(pid)
	return 0, h.failure(step(failure[0]), syscall.Errno(failure[1]))
}

// failure returns the error for a failed step. The errors of exec and chdir have runc's
// text, because the daemon looks for it.
func (h *helper) failure(at step, errno syscall.Errno) error {
	switch at {
	case stepExec:
		return errors.New("exec: \"" + h.req.Argv[0] + "\": " + errno.Error())
	case stepChdir:
		return errors.New("chdir to cwd (\"" + h.req.Cwd + "\") set in config.json failed: " + errno.Error())
	}
	return errors.New(stepNames[at] + ": " + errno.Error())
}

// The main thread must not run fork's goroutine: it cannot end, and its cgroups are those of the process.
func init() { runtime.LockOSThread() }

// fork forks from a thread that has entered the container's v1 cgroups, so that the child
// is in them too. satl-init itself is not: the thread stays locked to its goroutine and
// ends with it.
func (h *helper) fork(p *plan) (pid int, err error) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		prctl(syscall.PR_SET_TIMERSLACK, usualSlack) // the command must not inherit satl-init's
		for i := range int(h.req.Tasks) {
			if _, werr := syscall.Write(entry.TasksFD+i, []byte("0")); werr != nil {
				err = errors.New("enter the container's cgroup: " + werr.Error())
				return
			}
			syscall.Close(entry.TasksFD + i)
		}
		leaf := -1
		if h.req.Leaf {
			leaf = entry.LeafFD
		}
		child, errno := forkExec(p, leaf)
		if errno != 0 {
			err = errors.New("fork: " + errno.Error())
		}
		pid = int(child)
	}()
	<-done
	return pid, err
}

func newPlan(req *entry.Request, path string) (*plan, error) {
	p := &plan{
		uid: uintptr(req.UID), gid: uintptr(req.GID), groups: req.Groups, rlimits: req.Rlimits,
		noNewPrivs: req.NoNewPrivs, filter: newFilter(req.Filter), capHeader: [2]uint32{capVersion3, 0},
		capData: [6]uint32{
			uint32(req.Effective), uint32(req.Permitted), uint32(req.Inheritable),
			uint32(req.Effective >> 32), uint32(req.Permitted >> 32), uint32(req.Inheritable >> 32),
		},
	}
	for bit := range 64 {
		p.drop[bit] = req.Bounding&(1<<bit) == 0
		p.ambient[bit] = req.Ambient&(1<<bit) != 0
	}
	var err error
	if p.path, err = syscall.BytePtrFromString(path); err != nil {
		return nil, err
	}
	if p.argv, err = syscall.SlicePtrFromStrings(req.Argv); err != nil {
		return nil, err
	}
	if p.env, err = syscall.SlicePtrFromStrings(req.Env); err != nil {
		return nil, err
	}
	p.cwd, err = syscall.BytePtrFromString(req.Cwd)
	return p, err
}

// cloneArgs is a struct clone_args (clone3(2)).
type cloneArgs struct {
	flags, pidfd, childTID, parentTID, exitSignal, stack, stackSize, tls, setTID, setTIDSize, cgroup uint64
}

// forkExec forks, and executes the command in the child. os/exec cannot set the child's
// capabilities, resource limits and no_new_privs. The child is a copy of this one thread
// without a Go scheduler, so it may only make raw system calls.
//
//go:noinline
//go:norace
func forkExec(p *plan, leaf int) (uintptr, syscall.Errno) {
	args := cloneArgs{exitSignal: uint64(syscall.SIGCHLD)}
	if leaf >= 0 {
		args.flags, args.cgroup = cloneIntoGroup, uint64(leaf)
	}
	pid, _, errno := syscall.RawSyscall(sysClone3, uintptr(unsafe.Pointer(&args)), unsafe.Sizeof(args), 0)
	if errno == syscall.ENOSYS && leaf < 0 {
		pid, _, errno = syscall.RawSyscall6(syscall.SYS_CLONE, uintptr(syscall.SIGCHLD), 0, 0, 0, 0, 0)
	}
	if errno != 0 || pid != 0 {
		return pid, errno
	}
	child(p)
	return 0, 0
}

// child executes the command. If that fails it reports why on p.errors and exits.
//
//go:noinline
//go:norace
//go:nosplit
func child(p *plan) {
	var failure [2]uintptr // the step and the errno
	var denied bool
	var action [4]uintptr // struct kernel_sigaction with SIG_DFL
	for sig := uintptr(1); sig <= 64; sig++ {
		// The daemon may have inherited ignored signals.
		syscall.RawSyscall6(syscall.SYS_RT_SIGACTION, sig, uintptr(unsafe.Pointer(&action)), 0, 8, 0, 0)
	}
	// Close all other files at exec, including those that the daemon has inherited.
	syscall.RawSyscall(sysCloseRange, 3, ^uintptr(0)>>32, closeRangeCloexec)
	var errno syscall.Errno
	if p.namespace != 0 {
		if errno = isolate(p); errno != 0 {
			failure[0] = uintptr(stepNamespace)
			goto failed
		}
	}
	if _, _, errno = syscall.RawSyscall(syscall.SYS_SETSID, 0, 0, 0); errno != 0 {
		failure[0] = uintptr(stepSetsid)
		goto failed
	}
	for i := range p.rlimits {
		_, _, errno = syscall.RawSyscall6(syscall.SYS_PRLIMIT64, 0, uintptr(p.rlimits[i].Resource), uintptr(unsafe.Pointer(&p.rlimits[i].Soft)), 0, 0, 0)
		if errno != 0 && errno != syscall.EPERM { // EPERM: raising a hard limit takes CAP_SYS_RESOURCE
			failure[0] = uintptr(stepRlimit)
			goto failed
		}
	}
	for bit := range p.drop {
		if !p.drop[bit] {
			continue
		}
		_, _, errno = syscall.RawSyscall6(syscall.SYS_PRCTL, prCapbsetDrop, uintptr(bit), 0, 0, 0, 0)
		if errno == syscall.EINVAL {
			break // the kernel has no more capabilities
		}
		if errno != 0 {
			failure[0] = uintptr(stepBounding)
			goto failed
		}
	}
	// Change the directory as root, which may enter most directories. If that is denied, try
	// again as the command's user, which may enter others, for example on NFS. runc does the
	// same.
	if _, _, errno = syscall.RawSyscall(syscall.SYS_CHDIR, uintptr(unsafe.Pointer(p.cwd)), 0, 0); errno != 0 {
		denied = errno == syscall.EACCES || errno == syscall.EPERM
		if !denied {
			failure[0] = uintptr(stepChdir)
			goto failed
		}
	}
	syscall.RawSyscall6(syscall.SYS_PRCTL, prSetKeepcaps, 1, 0, 0, 0, 0)
	{
		var list uintptr
		if len(p.groups) > 0 {
			list = uintptr(unsafe.Pointer(&p.groups[0]))
		}
		_, _, errno = syscall.RawSyscall(syscall.SYS_SETGROUPS, uintptr(len(p.groups)), list, 0)
		if errno != 0 {
			failure[0] = uintptr(stepGroups)
			goto failed
		}
	}
	if _, _, errno = syscall.RawSyscall(syscall.SYS_SETRESGID, p.gid, p.gid, p.gid); errno != 0 {
		failure[0] = uintptr(stepGID)
		goto failed
	}
	// Without no_new_privs, setting a filter needs a capability that the process loses with
	// the change of user. As with runc, the filter must then allow the calls below.
	if p.filter.length > 0 && !p.noNewPrivs {
		if _, _, errno = syscall.RawSyscall(syscall.SYS_PRCTL, prSetSeccomp, modeFilter, uintptr(unsafe.Pointer(&p.filter))); errno != 0 {
			failure[0] = uintptr(stepFilter)
			goto failed
		}
	}
	if _, _, errno = syscall.RawSyscall(syscall.SYS_SETRESUID, p.uid, p.uid, p.uid); errno != 0 {
		failure[0] = uintptr(stepUID)
		goto failed
	}
	if denied {
		if _, _, errno = syscall.RawSyscall(syscall.SYS_CHDIR, uintptr(unsafe.Pointer(p.cwd)), 0, 0); errno != 0 {
			failure[0] = uintptr(stepChdir)
			goto failed
		}
	}
	if _, _, errno = syscall.RawSyscall(syscall.SYS_CAPSET, uintptr(unsafe.Pointer(&p.capHeader)), uintptr(unsafe.Pointer(&p.capData)), 0); errno != 0 {
		failure[0] = uintptr(stepCaps)
		goto failed
	}
	syscall.RawSyscall6(syscall.SYS_PRCTL, prSetKeepcaps, 0, 0, 0, 0, 0)
	syscall.RawSyscall6(syscall.SYS_PRCTL, prCapAmbient, ambientClear, 0, 0, 0, 0)
	for bit := range p.ambient {
		if !p.ambient[bit] {
			continue
		}
		if _, _, errno = syscall.RawSyscall6(syscall.SYS_PRCTL, prCapAmbient, ambientRaise, uintptr(bit), 0, 0, 0); errno != 0 {
			failure[0] = uintptr(stepAmbient)
			goto failed
		}
	}
	if p.noNewPrivs {
		if _, _, errno = syscall.RawSyscall6(syscall.SYS_PRCTL, prSetNoNewPriv, 1, 0, 0, 0, 0); errno != 0 {
			failure[0] = uintptr(stepNoNewPrivs)
			goto failed
		}
	}
	syscall.RawSyscall(syscall.SYS_UMASK, 0o022, 0, 0)
	if p.filter.length > 0 && p.noNewPrivs {
		if _, _, errno = syscall.RawSyscall(syscall.SYS_PRCTL, prSetSeccomp, modeFilter, uintptr(unsafe.Pointer(&p.filter))); errno != 0 {
			failure[0] = uintptr(stepFilter)
			goto failed
		}
	}
	if p.namespace != 0 {
		if errno = descend(); errno != 0 {
			failure[0] = uintptr(stepFork)
			goto failed
		}
	}
	_, _, errno = syscall.RawSyscall(syscall.SYS_EXECVE, uintptr(unsafe.Pointer(p.path)), uintptr(unsafe.Pointer(&p.argv[0])), uintptr(unsafe.Pointer(&p.env[0])))
	failure[0] = uintptr(stepExec)
failed:
	failure[1] = uintptr(errno)
	syscall.RawSyscall(syscall.SYS_WRITE, uintptr(p.errors), uintptr(unsafe.Pointer(&failure)), unsafe.Sizeof(failure))
	for {
		syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 255, 0, 0)
	}
}
