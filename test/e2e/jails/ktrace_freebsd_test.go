// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jails

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/network"
	"golang.org/x/sys/unix"

	"satld/test/jailtest"
)

// Containers start while satld runs under `ktrace -i`.
func TestStartWhileTraced(t *testing.T) {
	const set, clearFile, names, inherit = 0, 2, 1 << 3, 0x40000000 // sys/ktrace.h
	file := filepath.Join(t.TempDir(), "ktrace.out")
	jailtest.Must(t, os.WriteFile(file, nil, 0o600))
	path, err := unix.BytePtrFromString(file)
	jailtest.Must(t, err)
	ktrace := func(op uintptr) {
		//nolint:gosec // the kernel only reads it
		switch _, _, errno := unix.Syscall6(unix.SYS_KTRACE, uintptr(unsafe.Pointer(path)), op, names|inherit, uintptr(os.Getpid()), 0, 0); {
		case errno == unix.ENOSYS:
			t.Skip("this kernel has no KTRACE")
		case errno != 0:
			t.Fatal(errno)
		}
	}
	ktrace(set)
	defer ktrace(clearFile)
	d, ctx := newDaemon(t, asChild), t.Context()
	_, err = d.NetworkCreate(ctx, "front", network.CreateOptions{})
	jailtest.Must(t, err)
	_, err = d.ContainerCreate(ctx, &container.Config{Image: "app:1", Cmd: []string{"/testapp"}}, &container.HostConfig{NetworkMode: "front"}, nil, nil, "traced")
	jailtest.Must(t, err)
	jailtest.Must(t, d.ContainerStart(ctx, "traced", container.StartOptions{}))
}
