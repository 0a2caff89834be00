// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
)

// witnessed connects to a unix socket, waits for a byte, and becomes a command. All its processes
// inherit the connection, so the other end sees when the last one has ended.
func witnessed(socket string, argv []string) error {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	if err := syscall.Connect(fd, &syscall.SockaddrUnix{Name: socket}); err != nil {
		return fmt.Errorf("connect to %s: %w", socket, err)
	}
	if _, err := syscall.Read(fd, make([]byte, 1)); err != nil {
		return fmt.Errorf("wait for %s: %w", socket, err)
	}
	program, err := exec.LookPath(argv[0])
	if err != nil {
		return err
	}
	return syscall.Exec(program, argv, os.Environ())
}
