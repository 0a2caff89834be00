// SPDX-License-Identifier: BSD-2-Clause

package jail

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"satld/jail/cgroup"
)

// prepare implements host. It mounts the /dev/shm of a container that shares it, and records
// where its cgroup is.
func (h linuxHost) prepare(_ context.Context, spec Spec) error {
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
		if err := os.WriteFile(filepath.Join(h.groupsDir, spec.ID), []byte(spec.cgroup()), 0o600); err != nil {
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
	if err := unix.Mount("shm", dir, "tmpfs", memoryFlags|unix.MS_NOEXEC, fmt.Sprintf("mode=1777,size=%d", spec.shmSize())); err != nil {
		return fmt.Errorf("mount /dev/shm of container %s: %w", spec.ID, err)
	}
	return nil
}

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
	return Spec{ID: id}.cgroup()
}

func (h linuxHost) forgetGroup(id string) error {
	if err := os.Remove(filepath.Join(h.groupsDir, id)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete container %s: %w", id, err)
	}
	return nil
}

// reconcileShared removes what prepare left if the daemon ended before the container's directory
// existed.
func (h linuxHost) reconcileShared() {
	for _, dir := range []string{h.driver.shared, h.groupsDir} {
		entries, _ := os.ReadDir(dir) // usually missing
		for _, e := range entries {
			if h.dir.exists(e.Name()) == nil {
				continue
			}
			if err := errors.Join(h.unmountMemory(h.driver.shmDir(e.Name())), h.forgetGroup(e.Name())); err != nil {
				h.log.Warn("cannot remove shared memory left by an earlier daemon", "container", e.Name(), "err", err)
			}
		}
	}
}
