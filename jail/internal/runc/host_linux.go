// SPDX-License-Identifier: BSD-2-Clause

package runc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"satld/internal/host/finding"
	"satld/internal/util/loop"
	"satld/jail/cgroup"
	"satld/jail/internal/oci"
	"satld/jail/internal/thaw"
	"satld/jail/seccomp"
)

// linuxHost is the host on Linux. Besides the runtime, a container needs its cgroups.
type linuxHost struct {
	driver    runc
	runtime   finding.Finding // of checkRunc
	dir       oci.StateDir
	memoryDir string // see memoryFiles.dir
	groupsDir string // has a file with the path of each cgroup that has another parent
	log       *slog.Logger
}

func (linuxHost) Created(context.Context, oci.Spec) error           { return nil }
func (linuxHost) JailRemains(context.Context, string) (bool, error) { return false, nil }
func (linuxHost) RunsLinux(context.Context) error                   { return nil }
func (linuxHost) Work(context.Context)                              {}
func (linuxHost) Close()                                            { RemoveParents(cgroupParent) }

func (h linuxHost) SecurityOptions() []string {
	list := []string{"name=cgroupns"}
	if h.driver.host.noSeccomp == "" {
		list = append([]string{"name=seccomp,profile=" + seccomp.Builtin}, list...)
	}
	return list
}

// CleanUp implements oci.Host.
func (h linuxHost) CleanUp(ctx context.Context, id string) error {
	state := filepath.Join(h.driver.root, id)
	var runtimeErr error
	if _, err := os.Lstat(state); err == nil {
		if runtimeErr = oci.Run(ctx, h.driver.Remove(id)); runtimeErr != nil && ctx.Err() != nil {
			return fmt.Errorf("delete container %s: %w", id, runtimeErr)
		}
	}
	if err := removeGroups(ctx, h.group(id)); err != nil {
		return fmt.Errorf("delete container %s: %w", id, errors.Join(err, runtimeErr))
	}
	if runtimeErr != nil {
		// No process, mount or cgroup of the container is left, so the runtime's
		// state, which may be damaged, is no longer needed.
		if err := os.RemoveAll(state); err != nil {
			return fmt.Errorf("delete container %s: %w", id, errors.Join(err, runtimeErr))
		}
		h.log.Warn("runc cannot delete container; removed its state", "container", id, "err", runtimeErr)
	}
	if err := errors.Join(h.unmountMemory(filepath.Join(h.memoryDir, id)), h.unmountMemory(h.driver.shmDir(id))); err != nil {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	return h.forgetGroup(id)
}

// freezers returns the freezers of a container's cgroups. Its first process may have moved to one
// below them, which does not always show that they are frozen.
func (h linuxHost) freezers(id string) (files []thaw.Freezer, err error) {
	groups, err := cgroup.Named(h.group(id))
	for _, g := range groups {
		switch {
		case g.Has("freezer"):
			files = append(files, thaw.Freezer{Path: filepath.Join(g.Dir, "freezer.state"), Frozen: "FROZEN", Thawed: "THAWED"})
		case g.V2():
			files = append(files, thaw.Freezer{Path: filepath.Join(g.Dir, "cgroup.freeze"), Frozen: "1", Thawed: "0"})
		}
	}
	return files, err
}

// Frozen implements oci.Host.
func (h linuxHost) Frozen(id string) bool {
	files, _ := h.freezers(id) // containers run, so there are cgroups
	for _, f := range files {
		if b, err := os.ReadFile(f.Path); err == nil && (strings.HasPrefix(string(b), f.Frozen) || strings.HasPrefix(string(b), "FREEZING")) {
			return true
		}
	}
	return false
}

// ThawSteps implements oci.Host.
func (h linuxHost) ThawSteps(id string) (thaw.Steps, error) {
	files, err := h.freezers(id)
	return thaw.Steps{Freezers: files}, err
}

// Pids implements oci.Host. It finds the cgroups by their names and not through the first process:
// the kernel reports an ended process in the root cgroup of v1, which contains the processes
// of the whole machine.
func (h linuxHost) Pids(_ context.Context, id string) ([]int, error) {
	dirs, err := cgroup.At(h.group(id))
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, dir := range dirs {
		more, err := cgroup.Procs(dir)
		if err != nil {
			return nil, err
		}
		pids = append(pids, more...)
	}
	slices.Sort(pids)
	return slices.Compact(pids), nil
}

// removeGroups removes a container's cgroups and kills the processes in them. There are some
// only if the runtime's create or delete command has crashed.
func removeGroups(ctx context.Context, path string) error {
	dirs, err := cgroup.At(path)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		for pause := time.Millisecond; oci.MayExist(dir); pause = loop.Double(pause, time.Millisecond, 100*time.Millisecond) {
			pids, err := cgroup.Procs(dir)
			if err != nil {
				return err
			}
			for _, pid := range pids {
				syscall.Kill(pid, syscall.SIGKILL)
			}
			if err := removeGroupTree(dir); err == nil {
				break
			}
			if !loop.Sleep(ctx, pause) {
				return fmt.Errorf("remove cgroup %s with processes %v: %w", dir, pids, ctx.Err())
			}
		}
	}
	return nil
}

// removeGroupTree removes a cgroup and those below it.
func removeGroupTree(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.IsDir() {
			if err := removeGroupTree(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	if err := unix.Rmdir(dir); err != nil && !errors.Is(err, unix.ENOENT) {
		return err
	}
	return nil
}

// Creating implements oci.Host. The runtime first creates the parents of a container's cgroups.
// The lock keeps other daemons from removing them before the container's own cgroups exist. If
// locking fails there are no cgroups, and the runtime reports that.
func (linuxHost) Creating() (done func()) {
	lock, err := lockParents(unix.LOCK_SH)
	if err != nil {
		return func() {}
	}
	return func() { lock.Close() }
}

// lockParents locks the parents of containers' cgroups against other daemons of this machine.
// They all lock the mount point of the same hierarchy. Closing the file unlocks it.
func lockParents(how int) (*os.File, error) {
	roots, err := cgroup.At("/")
	if err != nil {
		return nil, err
	}
	if len(roots) == 0 {
		return nil, fs.ErrNotExist
	}
	f, err := os.Open(slices.Min(roots))
	if err != nil {
		return nil, err
	}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Flock(int(f.Fd()), how)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// RemoveParents removes the parents of containers' cgroups, unless a daemon uses them or is
// creating a container.
func RemoveParents(parent string) {
	dirs, err := cgroup.At(parent)
	if err != nil {
		return
	}
	lock, err := lockParents(unix.LOCK_EX | unix.LOCK_NB)
	if err != nil {
		return
	}
	defer lock.Close()
	for _, dir := range dirs {
		_ = unix.Rmdir(dir) // fails when not empty
	}
}

// Prepare implements oci.Host. It mounts the /dev/shm of a container that shares it, and records
// where its cgroup is.
func (h linuxHost) Prepare(_ context.Context, spec oci.Spec, _ *specs.Spec) error {
	go func() { // while the runtime starts
		if err := cgroup.PrepareMove(); err != nil {
			h.log.Debug("cannot prepare the move of a container to its cgroups", "err", err)
		}
	}()
	if !spec.BuildStep {
		addRootFiles(spec.Rootfs)
	}
	if spec.CgroupParent != "" {
		if err := os.MkdirAll(h.groupsDir, 0o700); err != nil {
			return fmt.Errorf("create state directory: %w", err)
		}
		if err := os.WriteFile(filepath.Join(h.groupsDir, spec.ID), []byte(cgroupOf(spec)), 0o600); err != nil {
			return fmt.Errorf("record cgroup of container %s: %w", spec.ID, err)
		}
	}
	if !spec.ShareIPC {
		return nil
	}
	dir := h.driver.shmDir(spec.ID)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("create /dev/shm of container %s: %w", spec.ID, err)
	}
	if err := unix.Mount("shm", dir, "tmpfs", memoryFlags|unix.MS_NOEXEC, fmt.Sprintf("mode=1777,size=%d", oci.ShmSize(spec))); err != nil {
		return fmt.Errorf("mount /dev/shm of container %s: %w", spec.ID, err)
	}
	return nil
}

// Check implements oci.Host. On Linux, the driver finds what is missing.
func (linuxHost) Check(context.Context, oci.Spec) error { return nil }

// addRootFiles creates the files that Docker adds to each container's root, unless the image has
// them: programs look for /.dockerenv to find out whether they run in a container, and df(1)
// reads /etc/mtab.
func addRootFiles(rootfs string) {
	root, err := os.OpenRoot(rootfs)
	if err != nil {
		return
	}
	defer root.Close()
	if f, err := root.OpenFile(".dockerenv", os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o755); err == nil {
		f.Close()
	}
	_ = root.Symlink("/proc/mounts", "etc/mtab") // fails if there is one, or no /etc
}

// group returns the path of a container's cgroup.
func (h linuxHost) group(id string) string {
	if path, err := os.ReadFile(filepath.Join(h.groupsDir, id)); err == nil && len(path) > 0 {
		return string(path)
	}
	return cgroupOf(oci.Spec{ID: id})
}

func (h linuxHost) forgetGroup(id string) error {
	if err := os.Remove(filepath.Join(h.groupsDir, id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	return nil
}

// reconcileShared removes what Prepare left if the daemon ended before the container's directory
// existed.
func (h linuxHost) reconcileShared() {
	for _, dir := range []string{h.driver.shared, h.groupsDir} {
		entries, _ := os.ReadDir(dir) // usually missing
		for _, e := range entries {
			if h.dir.Exists(e.Name()) == nil {
				continue
			}
			if err := errors.Join(h.unmountMemory(h.driver.shmDir(e.Name())), h.forgetGroup(e.Name())); err != nil {
				h.log.Warn("cannot remove shared memory left by an earlier daemon", "container", e.Name(), "err", err)
			}
		}
	}
}

const memoryFlags = unix.MS_NODEV | unix.MS_NOSUID

// MountMemory implements oci.Host. Since Linux 6.4 the option noswap keeps the files out of swap
// space.
func (linuxHost) MountMemory(_ context.Context, dir string, size int64) error {
	options := fmt.Sprintf("mode=700,size=%d", size)
	err := unix.Mount("tmpfs", dir, "tmpfs", memoryFlags, options+",noswap")
	if errors.Is(err, unix.EINVAL) {
		err = unix.Mount("tmpfs", dir, "tmpfs", memoryFlags, options)
	}
	if err != nil {
		return fmt.Errorf("mount tmpfs on %s: %w", dir, err)
	}
	return nil
}

// SealMemory implements oci.Host. It makes the file system itself read-only, not only the mount,
// and unmounts it from the host.
func (h linuxHost) SealMemory(ctx context.Context, dir string) error {
	if err := unix.Mount("", dir, "", unix.MS_REMOUNT|unix.MS_RDONLY|memoryFlags, ""); err != nil {
		return fmt.Errorf("remount %s read-only: %w", dir, err)
	}
	return h.unmountMemory(dir)
}

// unmountMemory unmounts a container's tmpfs from the host if it is mounted.
func (linuxHost) unmountMemory(dir string) error {
	for {
		err := unix.Unmount(dir, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, fs.ErrNotExist) { // not mounted
			break
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", dir, err)
		}
	}
	if err := os.Remove(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove %s: %w", dir, err)
	}
	return nil
}

// Reconcile implements oci.Host. A container's files are mounted on the host only while it is
// created, so any that are mounted now remain from a crash.
func (h linuxHost) Reconcile(context.Context) {
	entries, err := os.ReadDir(h.memoryDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		h.log.Warn("cannot look for files left by an earlier daemon", "err", err)
	}
	for _, e := range entries {
		if err := h.unmountMemory(filepath.Join(h.memoryDir, e.Name())); err != nil {
			h.log.Warn("cannot remove files left by an earlier daemon", "container", e.Name(), "err", err)
		}
	}
	h.reconcileShared()
}
