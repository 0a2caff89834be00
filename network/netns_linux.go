// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"

	"satld/internal/host/sockets"
)

// openNetns opens the network namespace at path, and creates it if it is missing.
// Like those of ip-netns(8), it is a bind mount, which keeps the namespace alive
// while no process is in it.
func openNetns(path string) (*os.File, error) {
	var fs unix.Statfs_t
	err := unix.Statfs(path, &fs)
	if err == nil && fs.Type != unix.NSFS_MAGIC {
		// The mount is gone, as after a reboot if /run is on disk.
		err = os.Remove(path)
		if err == nil {
			err = unix.ENOENT
		}
	}
	if errors.Is(err, unix.ENOENT) {
		err = makeNetns(path)
	}
	if err != nil {
		return nil, fmt.Errorf("network namespace %s: %w", path, err)
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("network namespace: %w", err)
	}
	return f, nil
}

// isNetns reports whether a namespace is mounted at path.
func isNetns(path string) bool {
	var fs unix.Statfs_t
	return unix.Statfs(path, &fs) == nil && fs.Type == unix.NSFS_MAGIC
}

func makeNetns(path string) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if dir == defaultNetnsDir {
		if err := shareDir(dir); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_RDONLY, 0o444)
	if err != nil {
		return err
	}
	_ = f.Close()
	err = onOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("unshare: %w", err)
		}
		// IPv4 only, unless enableIPv6 changes it; lo exists already and keeps ::1.
		_ = setSysctl("net/ipv6/conf/default/disable_ipv6", "1")
		self := fmt.Sprintf("/proc/self/task/%d/ns/net", unix.Gettid())
		if err := unix.Mount(self, path, "none", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("bind mount: %w", err)
		}
		return nil
	})
	if err != nil {
		_ = os.Remove(path)
	}
	return err
}

// onOwnThread runs f on a thread that ends with it, so that f may change the thread's namespace.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked
		done <- f()
	}()
	return <-done
}

// shareDir makes the directory of namespaces a shared mount, as ip-netns(8) does
// when it is first used. If ip-netns did it after we created namespaces, they
// could never be removed.
func shareDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	// If two daemons did this at once, the second mount would hide the first.
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", dir, err)
	}
	err = unix.Mount("", dir, "none", unix.MS_SHARED|unix.MS_REC, "")
	if errors.Is(err, unix.EINVAL) { // not a mount point yet
		if err = unix.Mount(dir, dir, "none", unix.MS_BIND|unix.MS_REC, ""); err == nil {
			err = unix.Mount("", dir, "none", unix.MS_SHARED|unix.MS_REC, "")
		}
	}
	if err != nil {
		return fmt.Errorf("share %s: %w", dir, err)
	}
	return nil
}

func deleteNetns(path string) error {
	if err := unix.Unmount(path, unix.MNT_DETACH); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.EINVAL) {
		return fmt.Errorf("unmount network namespace %s: %w", path, err)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("remove network namespace: %w", err)
	}
	return nil
}

func (l *netlinkLinks) sockets(_ context.Context, containerID string) (sockets.Sample, error) {
	return sockets.OfNamespace(l.netns(containerID))
}

func (l *netlinkLinks) drop(_ context.Context, containerID string, conns []sockets.Conn) error {
	return sockets.DropInNamespace(l.netns(containerID), conns)
}

func (l *netlinkLinks) ports(containerID string) (sockets.Ports, error) {
	return sockets.PortsOfNamespace(l.netns(containerID))
}

func (l *netlinkLinks) servers(_ context.Context, containerID string, udp bool) ([]sockets.Server, error) {
	return sockets.ServersOfNamespace(l.netns(containerID), udp)
}
