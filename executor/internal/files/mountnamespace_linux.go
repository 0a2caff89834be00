// SPDX-License-Identifier: BSD-2-Clause

package files

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"

	"satld/internal/util/fault"
	"satld/jail"
)

// inMountNamespace calls do on a thread in the mount namespace of a container's process pid. root is
// the container's root on the host: if the namespace has another, the container has ended and pid is
// another process.
func inMountNamespace(pid int, root string, do func() error) error {
	namespace, err := os.Open(fmt.Sprintf("/proc/%d/ns/mnt", pid))
	if errors.Is(err, os.ErrNotExist) {
		return errEnded
	}
	if err != nil {
		return err
	}
	defer namespace.Close()
	outside, err := os.Stat(root)
	if err != nil {
		return err
	}
	enter := func() error {
		err := unix.Unshare(unix.CLONE_FS)
		if err == nil {
			err = unix.Setns(int(namespace.Fd()), unix.CLONE_NEWNS)
		}
		if err != nil {
			return fmt.Errorf("enter mount namespace of process %d: %w", pid, err)
		}
		inside, err := os.Stat("/")
		if err != nil {
			return err
		}
		if !os.SameFile(inside, outside) {
			return errEnded
		}
		return do()
	}
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine
		done <- enter()
	}()
	return <-done
}

var errEnded = fault.Conflict("the container has just ended")

// OpenMountNamespace opens the root directory of a container, as it is in the mount namespace of
// its process pid. That is not /proc/PID/root if the process has changed its root.
func OpenMountNamespace(pid int, root string) (dir *os.File, err error) {
	err = inMountNamespace(pid, root, func() (err error) {
		dir, err = os.Open("/")
		return err
	})
	return dir, err
}

// remountSocket replaces a running container's mount of a deleted socket by one of the socket that
// is at m.Source now.
func remountSocket(pid int, root string, m jail.Mount) error {
	tree, err := unix.OpenTree(unix.AT_FDCWD, m.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return fmt.Errorf("clone the mount of %s: %w", m.Source, err)
	}
	defer unix.Close(tree)
	attr := unix.MountAttr{Propagation: unix.MS_PRIVATE}
	if m.ReadOnly {
		attr.Attr_set = unix.MOUNT_ATTR_RDONLY
	}
	// Linux before 5.12 lacks this call. A read-only mount must not become writable there.
	if err := unix.MountSetattr(tree, "", unix.AT_EMPTY_PATH, &attr); err != nil && (m.ReadOnly || !errors.Is(err, unix.ENOSYS)) {
		return fmt.Errorf("set the options of the mount of %s: %w", m.Source, err)
	}
	return inMountNamespace(pid, root, func() error {
		target, err := filepath.EvalSymlinks(m.Target)
		if err != nil {
			return err
		}
		// The container can rename the directories above a mount point, but not the mount point.
		if err := os.Chdir(filepath.Dir(target)); err != nil {
			return err
		}
		name := filepath.Base(target)
		var st unix.Stat_t
		if err := unix.Lstat(name, &st); err != nil {
			return &os.PathError{Op: "lstat", Path: target, Err: err}
		}
		switch kind := st.Mode & unix.S_IFMT; {
		case kind == unix.S_IFSOCK && st.Nlink == 0:
			if err := unix.Unmount(name, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW); err != nil {
				return &os.PathError{Op: "unmount", Path: target, Err: err}
			}
		case kind == unix.S_IFSOCK: // this daemon's, or one that the source led to earlier
			return nil
		case kind != unix.S_IFREG: // a file is the bare mount point, if a daemon was killed here
			return fmt.Errorf("%s is no longer the mount point of a socket", target)
		}
		if err := unix.MoveMount(tree, "", unix.AT_FDCWD, name, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return &os.PathError{Op: "mount", Path: target, Err: err}
		}
		return nil
	})
}
