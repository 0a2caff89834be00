// SPDX-License-Identifier: BSD-2-Clause

package ocijail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/bsdsys"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail/internal/oci"
	"satld/jail/reap"
	"satld/jail/shim"
)

// freebsdHost is the host on FreeBSD. It applies settings for which ocijail has no option, and
// removes jails. The sweeper removes what a dying jail still holds.
type freebsdHost struct {
	*jailSweeper // Work, and the records, states, memory, tool and log

	dir     oci.StateDir
	roots   string // parent of the containers' roots: ROOTS/ID/rootfs; a real path
	limits  bool   // rctl(4) works
	clocks  jailClocks
	release *ocijailRelease
	self    []string // the command line that shim.InJailFlag is added to
}

// New returns the system for FreeBSD, and for the fake FreeBSD of tests. path is that of
// ocijail, and self the command line of the shim.
func New(ctx context.Context, dir oci.StateDir, memoryDir, path string, self []string, log *slog.Logger) (oci.System, error) {
	d := ocijail{path: path, root: dir.Runtime(), ipc: kernelIPC(ctx)}
	records := &jailRecords{dir: filepath.Join(string(dir.Dir), "jails")}
	if err := os.MkdirAll(records.dir, 0o700); err != nil {
		return oci.System{}, fmt.Errorf("create state directory: %w", err)
	}
	// The kernel lists jails and mounts by their real paths.
	real, err := filepath.EvalSymlinks(filepath.Dir(string(dir.Dir)))
	if err != nil {
		return oci.System{}, fmt.Errorf("resolve state directory: %w", err)
	}
	states := ocijailStates{driver: d, tool: runTool}
	memory := jailMemory{dir: memoryDir, tool: runTool, log: log}
	h := &freebsdHost{
		jailSweeper: &jailSweeper{
			records: records, states: states, memory: memory, tool: runTool, log: log, soon: make(chan struct{}, 1),
			warnedDying: make(map[string]bool), warned: make(map[string]time.Time),
			rulesets: &jailRulesets{dir: filepath.Join(string(dir.Dir), "rulesets"), tool: runTool, log: log, jailed: inJail(ctx)},
		},
		dir: dir, roots: filepath.Join(real, "containers"), limits: HasLimits(ctx),
		release: newOcijailRelease(ctx, path, runTool),
		self:    self,
	}
	wakeInit()
	if err := reap.Become(); err != nil { // of the processes that probes leave behind
		return oci.System{}, err
	}
	return oci.System{Driver: d, Host: h, Freezer: h, Prober: &ocijailProber{dir: dir, driver: d}}, nil
}

func (h *freebsdHost) Creating() (done func()) { return func() {} }

func (h *freebsdHost) SecurityOptions() []string { return nil }

// Check implements oci.Host.
func (h *freebsdHost) Check(ctx context.Context, spec oci.Spec) error {
	if err := h.release.supports(ctx, spec); err != nil {
		return err
	}
	if spec.OS == "linux" {
		if err := h.RunsLinux(ctx); err != nil {
			return err
		}
	}
	for _, m := range spec.Mounts {
		if _, err := checkSource(m); err != nil {
			return err
		}
	}
	return FindDevices(spec)
}

// Prepare implements oci.Host. It returns an error if any jail has the name, even a dying one,
// because commands that take a name could find the old jail.
func (h *freebsdHost) Prepare(ctx context.Context, spec oci.Spec, config *specs.Spec) error {
	if err := h.Check(ctx, spec); err != nil {
		return err
	}
	j, ok, err := bsdsys.FindJail(ctx, bsdsys.Host, spec.ID)
	if err != nil {
		return fmt.Errorf("look for a jail named %s: %w", spec.ID, err)
	}
	if ok {
		state := "alive"
		if j.Dying {
			state = "dying"
		}
		return errdefs.ErrConflict.WithMessage(fmt.Sprintf("a jail named %s still exists (%s)", spec.ID, state))
	}
	if err := h.states.checkNoMounts(spec.ID); err != nil {
		return err
	}
	if err := makeDir(spec.Rootfs, spec.Cwd); err != nil {
		return fmt.Errorf("create the working directory of container %s: %w", spec.ID, err)
	}
	for _, f := range spec.Files {
		// ocijail would create it too, but with permissions that depend on the umask.
		if err := makeDir(spec.Rootfs, filepath.Dir(f.Target)); err != nil {
			return fmt.Errorf("create the directory of file %s of container %s: %w", f.Target, spec.ID, err)
		}
	}
	if err := prepareFileMounts(spec); err != nil {
		return err
	}
	if err := h.addChildMounts(ctx, spec, config); err != nil {
		return err
	}
	rootfs, err := filepath.EvalSymlinks(spec.Rootfs)
	if err != nil {
		return fmt.Errorf("resolve the root of container %s: %w", spec.ID, err)
	}
	limits := h.limits && len(limitRules(spec.ID, spec.Limits)) > 0
	if err := h.records.write(spec.ID, jailRecord{Rootfs: rootfs, Limits: limits}); err != nil {
		return err
	}
	return h.rulesets.grant(ctx, spec, config)
}

// makeDir creates a directory in a container's root if it is missing, readable by all users.
// It never follows links out of the root.
func makeDir(rootfs, dir string) error {
	rel := strings.TrimPrefix(filepath.Clean("/"+dir), "/")
	if rel == "" {
		return nil
	}
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return err
	}
	defer root.Close()
	// An error other than ErrNotExist can mean an absolute link on the way. It may
	// lead somewhere inside the jail, so leave the path to the command.
	if _, err := root.Stat(rel); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return root.MkdirAll(rel, 0o755)
}

// Created implements oci.Host.
func (h *freebsdHost) Created(ctx context.Context, spec oci.Spec) error {
	if err := checkHidden(spec, h.mountedRoot(spec)); err != nil {
		return err
	}
	if h.limits {
		if err := h.tool.addLimits(ctx, limitRules(spec.ID, spec.Limits)); err != nil {
			return fmt.Errorf("limit container %s: %w", spec.ID, err)
		}
	}
	if err := h.tool.setCPUs(ctx, spec.ID, spec.CPUs); err != nil {
		return fmt.Errorf("limit container %s: %w", spec.ID, err)
	}
	if err := h.memory.checkMounted(ctx, spec); err != nil {
		return err
	}
	if err := h.createSymlinks(spec); err != nil {
		return err
	}
	if err := h.createTunnels(ctx, spec); err != nil {
		return err
	}
	if spec.HostNetwork || spec.GetsResolver {
		return nil
	}
	j, ok, err := bsdsys.FindJail(ctx, bsdsys.Host, spec.ID)
	if err != nil {
		return fmt.Errorf("look for jail %s: %w", spec.ID, err)
	}
	if !ok || j.Dying {
		return fmt.Errorf("jail %s disappeared after its creation", spec.ID)
	}
	if err := h.tuneStack(ctx, j.ID); err != nil {
		h.log.Warn("cannot tune network stack of jail; only root can use ports below 1024, and its removal may take a minute", "task_id", spec.TaskID, "jail", spec.ID, "err", err)
	}
	return nil
}

// tuneStack runs bsdsys.TuneStack. satld itself does that from inside the jail, which may have no sysctl(8).
func (h *freebsdHost) tuneStack(ctx context.Context, jid int) error {
	if runtime.GOOS != "freebsd" { // the fake jails of tests have no network stack
		return nil
	}
	_, err := h.tool(ctx, append(slices.Clone(h.self), shim.InJailFlag, strconv.Itoa(jid))...)
	return err
}

// CleanUp implements oci.Host.
func (h *freebsdHost) CleanUp(ctx context.Context, id string) error {
	h.clocks.forget(id)
	rec, known, err := h.records.read(id)
	if err != nil {
		return err
	}
	if !known { // the record may be lost; ocijail's state has the root too
		state, err := h.states.read(id)
		if err != nil {
			return err
		}
		if rec.Rootfs, known = state.root(); known {
			rec.Limits = h.limits
		}
	}
	if known && rec.Deleted.IsZero() {
		h.records.markDeleted(id, rec, h.log)
	}
	if err := h.killUnheld(id); err != nil {
		return err
	}
	if err := h.endProcesses(ctx, id, known); err != nil {
		return err
	}
	if !known {
		return h.states.drop(id)
	}
	left, err := h.Sweep(ctx, id)
	if err != nil {
		h.logFailure(id, err)
	}
	if err != nil || left {
		loop.Nudge(h.soon)
	}
	return nil
}

// killUnheld kills a first process that the shim does not know. If ocijail's create command is
// killed, it leaves a forked process outside the jail that waits for it, and may have written
// its pid. killUnheld checks the name and age of the process, because the pid may belong to
// another one by now.
func (h *freebsdHost) killUnheld(id string) error {
	if _, held, err := h.dir.ReadInit(id); held || err != nil && !errors.Is(err, shim.ErrDamaged) {
		return err
	}
	path := h.dir.File(id, oci.PidFile)
	st, err := os.Stat(path)
	if err != nil {
		return nil // nothing was forked
	}
	pid, err := shim.ReadPid(path)
	if err != nil {
		return nil // ocijail died while it wrote the file
	}
	began, err := shim.StartTime(pid)
	if err != nil || shim.Comm(pid) != CommOf(h.states.driver.path) || began.After(st.ModTime().Add(time.Second)) {
		return nil
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("kill process %d of partly created container %s: %w", pid, id, err)
	}
	return nil
}

// CommOf returns what shim.Comm returns for a process that runs the program at path.
func CommOf(path string) string {
	if runtime.GOOS == "freebsd" { // Linux uses the name of a link
		if real, err := filepath.EvalSymlinks(path); err == nil {
			path = real
		}
	}
	name := filepath.Base(path)
	return name[:min(len(name), shim.CommMax)]
}

// endProcesses removes a container's jail, and returns when it has no processes left. ours
// means that a record says that the jail is ours; otherwise its path must say so.
func (h *freebsdHost) endProcesses(ctx context.Context, id string, ours bool) error {
	var removeErr error
	for pause := 5 * time.Millisecond; ; pause = loop.Double(pause, 5*time.Millisecond, 250*time.Millisecond) {
		reap.Orphans()
		j, found, err := bsdsys.FindJail(ctx, bsdsys.Host, id)
		if err != nil {
			return fmt.Errorf("delete container %s: %w", id, err)
		}
		if !found || !ours && !h.inside(j.Path) {
			return nil
		}
		if !j.Dying {
			if removeErr = bsdsys.Host.RemoveJail(ctx, id); removeErr == nil {
				continue
			}
		}
		pids, err := bsdsys.Host.Processes(ctx, j.ID)
		if err != nil {
			return fmt.Errorf("delete container %s: %w", id, err)
		}
		if j.Dying && len(pids) == 0 {
			return nil
		}
		if !loop.Sleep(ctx, pause) {
			return fmt.Errorf("remove jail %s with processes %v: %w", id, pids, errors.Join(ctx.Err(), removeErr))
		}
	}
}

// inside reports whether a jail's path is the root of one of our containers, or a read-only
// view of such a root, which ocijail mounts.
func (h *freebsdHost) inside(path string) bool {
	return strings.HasPrefix(path, h.roots+"/") || strings.HasPrefix(path, h.states.driver.root+"/")
}

// JailRemains implements oci.Host.
func (h *freebsdHost) JailRemains(ctx context.Context, id string) (bool, error) {
	rec, known, err := h.records.read(id)
	if err != nil {
		return false, err
	}
	if !known || rec.Deleted.IsZero() {
		j, found, err := bsdsys.FindJail(ctx, bsdsys.Host, id)
		if err != nil {
			return false, err
		}
		return found && (known || h.inside(j.Path)), nil
	}
	left, err := h.Sweep(ctx, id)
	if ctx.Err() != nil {
		return true, err
	}
	if err != nil {
		h.logFailure(id, err)
	}
	return left || err != nil, nil
}

// hasDying reports whether the kernel still keeps the jail of a deleted container.
func (h *freebsdHost) hasDying(ctx context.Context) (bool, error) {
	records, err := h.records.all()
	if err != nil {
		return false, err
	}
	all, err := bsdsys.Host.Jails(ctx)
	return slices.ContainsFunc(all, func(j bsdsys.Jail) bool {
		_, ours := records[j.Name]
		return ours && j.Dying
	}), err
}

// Pids implements oci.Host.
func (h *freebsdHost) Pids(ctx context.Context, id string) ([]int, error) {
	jid, err := jailID(ctx, id)
	if err != nil {
		return nil, err
	}
	return bsdsys.Host.Processes(ctx, jid)
}

func (h *freebsdHost) Close() {}

// RunsLinux returns an error unless the Linuxulator can run Linux programs: its module
// is loaded (linux(4), called linux64elf on amd64) and it emulates a kernel version.
func (h *freebsdHost) RunsLinux(ctx context.Context) error {
	if loaded, err := bsdsys.Host.HasModule(ctx, "linux64elf"); err == nil && !loaded {
		return fault.NotSupported("cannot run an image for Linux: the Linuxulator is not loaded: " +
			"run sysrc linux_enable=YES and service linux start, or use an image for FreeBSD")
	} else if err != nil {
		return err
	}
	out, err := bsdsys.Host.Text(ctx, "compat.linux.osrelease")
	if err != nil {
		return fault.NotSupported("cannot run an image for Linux: the Linuxulator does not work: %v", err)
	}
	if out == "" {
		return fault.NotSupported("cannot run an image for Linux: the Linuxulator does not work: compat.linux.osrelease is empty")
	}
	return nil
}
