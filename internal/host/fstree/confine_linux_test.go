// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// No test may confine the main thread, which /proc/self describes.
func init() { runtime.LockOSThread() }

// confine makes an empty tmpfs the root directory of the calling goroutine until that ends, so that even a real
// escape reaches no file of the machine. point is a temporary directory of the parent test. Of /proc, there is
// only the list of open files.
func confine(t *testing.T, point string) {
	t.Helper()
	needRoot(t)
	runtime.LockOSThread() // never unlocked: the thread ends with the goroutine, and its mounts with it
	must(t, unix.Unshare(unix.CLONE_FS|unix.CLONE_NEWNS))
	must(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	must(t, unix.Mount("tmpfs", point, "tmpfs", unix.MS_NODEV, "size=16m"))
	must(t, os.MkdirAll(point+"/proc/self/fd", 0o755))
	must(t, unix.Mount("/proc/self/fd", point+"/proc/self/fd", "", unix.MS_BIND, ""))
	must(t, unix.Chroot(point))
	must(t, unix.Chdir("/"))
}

func must(t testing.TB, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}
