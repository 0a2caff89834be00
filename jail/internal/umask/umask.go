// SPDX-License-Identifier: BSD-2-Clause

// Package umask gives the processes of jails the umask that containers have on Linux.
//
// ocijail ignores process.user.umask, and sets 077 just before it executes a command. A wrapper would need
// a program in every image. So satld traces ocijail up to that call, and makes it call umask(2) again. The
// kernel ignores the set-ID bits of a traced command, so tracing ends before that, except for the target Command.
//
// If the host forbids tracing, commands still run, and a warning is logged. On Linux, nothing is traced.
package umask

import "syscall"

// Value is the umask of containers.
const Value = 0o022

// Target is the process of the runtime that becomes a container's command.
type Target int

// The targets.
const (
	None  Target = iota // it starts no command now
	Self                // the runtime itself
	Child               // the first process that it forks
	// Command is Self, but stops the process only once, when it has become the command. That is much cheaper, and
	// suits a command whose set-user-ID bit cannot give it more rights.
	Command
)

// StartFunc starts the runtime as a child of this process.
type StartFunc func(*syscall.SysProcAttr) (pid int, err error)

// untraced returns the channel for a process that is not traced.
func untraced() <-chan struct{} {
	done := make(chan struct{})
	close(done)
	return done
}
