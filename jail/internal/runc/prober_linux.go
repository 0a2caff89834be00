// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"satld/internal/util/loop"
	"satld/jail/cgroup"
	"satld/jail/entry"
	"satld/jail/internal/oci"
	"satld/jail/seccomp"
	"satld/jail/shim"
)

// NSProber runs probes by starting satl-init in the container's namespaces, which
// takes far less CPU time than `runc exec`.
type NSProber struct {
	dir    oci.StateDir
	helper *os.File // a read-only directory that contains only satl-init and is mounted nowhere
	null   *os.File
	NoLeaf bool          // for tests: pretend that there is no cgroup v2
	NoV1   bool          // for tests: pretend that there is no cgroup v1
	count  atomic.Uint64 // cgroups made for probes

	mu      sync.Mutex
	targets map[string]*target // by container
}

// target contains what a probe needs to know about its container. It is read only once.
type target struct {
	id      string
	init    shim.Init
	process *specs.Process
	filter  []seccomp.Instruction
	rlimits []entry.Rlimit
}

const helperName = "satl-init"

// newNSProber copies satl-init to a read-only file system in memory that is in no mount
// namespace. Therefore no container can replace or change the program, which runs in it with
// the daemon's privileges (CVE-2019-5736).
func newNSProber(dir oci.StateDir, path string) (*NSProber, error) {
	if path == "" {
		return nil, errors.New("satl-init not found; it must be installed beside satld")
	}
	helper, err := privateCopy(path)
	if err != nil {
		return nil, fmt.Errorf("copy %s into memory: %w", path, err)
	}
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		helper.Close()
		return nil, err
	}
	return &NSProber{dir: dir, helper: helper, null: null, targets: make(map[string]*target)}, nil
}

// privateCopy returns a directory that contains only a copy of the program at path.
func privateCopy(path string) (*os.File, error) {
	program, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	fs, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("fsopen tmpfs: %w", err)
	}
	defer unix.Close(fs)
	if err := unix.FsconfigSetString(fs, "mode", "0700"); err != nil {
		return nil, fmt.Errorf("fsconfig tmpfs: %w", err)
	}
	if err := unix.FsconfigCreate(fs); err != nil {
		return nil, fmt.Errorf("fsconfig tmpfs: %w", err)
	}
	mnt, err := unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOSUID)
	if err != nil {
		return nil, fmt.Errorf("fsmount tmpfs: %w", err)
	}
	dir := os.NewFile(uintptr(mnt), "satl-init")
	fd, err := unix.Openat(mnt, helperName, unix.O_WRONLY|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o500)
	if err == nil {
		f := os.NewFile(uintptr(fd), helperName)
		_, err = f.Write(program)
		f.Close()
	}
	if err == nil {
		err = unix.FsconfigSetFlag(fs, "ro")
	}
	if err == nil {
		err = unix.FsconfigReconfigure(fs)
	}
	if err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

// Close implements oci.Prober.
func (p *NSProber) Close() {
	p.helper.Close()
	p.null.Close()
}

// Forget implements oci.Prober.
func (p *NSProber) Forget(id string) {
	p.mu.Lock()
	delete(p.targets, id)
	p.mu.Unlock()
}

// Run implements oci.Prober.
func (p *NSProber) Run(kill context.Context, id string, argv []string, out io.Writer, started func()) (int, error) {
	t, err := p.target(id)
	if err != nil {
		return -1, err
	}
	code, err := p.attempt(kill, t, argv, out, started)
	if err != nil && errors.Is(err, unix.ESRCH) {
		err = oci.NotRunning(id)
	}
	return code, err
}

// target returns the target for a running container.
func (p *NSProber) target(id string) (*target, error) {
	p.mu.Lock()
	t := p.targets[id]
	p.mu.Unlock()
	if t != nil {
		return t, nil
	}
	if err := p.dir.RequireRunning(id); err != nil {
		return nil, err
	}
	config, err := p.dir.Bundle(id)
	if err != nil {
		return nil, err
	}
	init, _, err := p.dir.ReadInit(id)
	if err != nil {
		return nil, err
	}
	t = &target{id: id, init: init, process: config.Process, rlimits: rlimitsOf(init.Pid, config.Process.Rlimits)}
	if l := config.Linux; l != nil && l.Seccomp != nil {
		if t.filter, err = seccomp.Compile(l.Seccomp); err != nil {
			return nil, fmt.Errorf("compile the seccomp profile of container %s: %w", id, err)
		}
	}
	p.mu.Lock()
	p.targets[id] = t
	p.mu.Unlock()
	return t, nil
}

// rlimitsOf returns the limits for a container's probes: those of its spec, and otherwise
// those of its first process. That process has inherited them from the shim, whose limits can
// differ from the daemon's.
func rlimitsOf(pid int, set []specs.POSIXRlimit) []entry.Rlimit {
	limits := make(map[int]entry.Rlimit)
	for _, n := range rlimitNumbers {
		var l unix.Rlimit
		if err := unix.Prlimit(pid, n, nil, &l); err == nil {
			limits[n] = entry.Rlimit{Resource: uint32(n), Soft: l.Cur, Hard: l.Max}
		}
	}
	for _, l := range set {
		if n, ok := rlimitNumber(l.Type); ok {
			limits[n] = entry.Rlimit{Resource: uint32(n), Soft: l.Soft, Hard: l.Hard}
		}
	}
	return slices.Collect(maps.Values(limits))
}

// helperLimit is how long satl-init may take to kill a probe before it is killed too.
const helperLimit = 5 * time.Second

// ProbePids is how many processes and threads a probe may need to start. With cgroup v2, the
// threads of satl-init count towards the container's limit, as those of `runc exec` do.
const ProbePids = 8

// attempt runs one probe. It returns ESRCH if the container has ended.
func (p *NSProber) attempt(kill context.Context, t *target, argv []string, out io.Writer, started func()) (code int, err error) {
	groups, err := cgroup.Of(t.init.Pid)
	if err != nil {
		return -1, unix.ESRCH
	}
	defer func() {
		if err == nil {
			return
		}
		if current, limit, short := cgroup.ShortOfPids(groups, ProbePids); short {
			err = fmt.Errorf("the container has %d of at most %d processes, and a probe needs up to %d more: %w", current, limit, ProbePids, err)
		}
	}()
	leaf, err := p.newLeaf(groups)
	if err != nil {
		return -1, err
	}
	defer leaf.remove()

	r, w, err := os.Pipe()
	if err != nil {
		return -1, fmt.Errorf("create output pipe of probe: %w", err)
	}
	defer r.Close()
	// The command must be able to open /dev/stdout, which checks permissions again.
	user := t.process.User
	err = w.Chown(int(user.UID), int(user.GID))
	req := request(t, argv, leaf)
	var h *helper
	if err == nil {
		h, err = p.start(t, req, groups, leaf, w)
	}
	w.Close()
	if err != nil {
		return -1, err
	}
	drained := loop.Go(func() { oci.CopyPipe(out, r) })
	code, err = h.runCommand(kill, req, started, leaf)
	// The probe's processes are dead. Only a process that they passed the pipe to could
	// still hold it open, so do not wait for long.
	oci.EndPipe(r, 100*time.Millisecond)
	<-drained
	return code, err
}
