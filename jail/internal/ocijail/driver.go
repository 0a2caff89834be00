// SPDX-License-Identifier: BSD-2-Clause

// Package ocijail runs containers as jails on FreeBSD: bundles for ocijail, jail parameters,
// limits with rctl(8), probes, and the removal of jails.
//
// Code that only runs commands is built on every system, so that tests can run it with fake
// commands. Code that makes system calls is in files named after their system.
package ocijail

import (
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/util/fault"
	"satld/jail/internal/oci"
	"satld/jail/shim"
)

// ocijail is the driver for ocijail 0.6. It reports errors on stderr, which for create and
// exec is that of the command.
type ocijail struct {
	path string   // of the binary
	root string   // ocijail's own state
	ipc  []string // see kernelIPC
}

func (o ocijail) base() []string {
	return []string{o.path, "--root", o.root, "--log-format", "json"}
}

func (o ocijail) Create(id, bundle, pidFile, _ string, console bool) []string {
	argv := append(o.base(), "create", "-b", bundle, "--pid-file", pidFile)
	if console {
		argv = append(argv, "--console-socket", shim.ConsoleArg)
	}
	return append(argv, id)
}

func (o ocijail) Start(id string) shim.StartRequest {
	return shim.StartRequest{Argv: append(o.base(), "start", id)}
}

// Remove does not pass --force. With that option ocijail kills the pid of the first process,
// which another process may have by now.
func (o ocijail) Remove(id string) []string { return append(o.base(), "delete", id) }

// execInPlace returns a command whose process becomes the started one.
func (o ocijail) execInPlace(id, processFile string) []string {
	return append(o.base(), "exec", id, "--process", processFile)
}

func (o ocijail) Exec(id, processFile, pidFile, _, console string) []string {
	argv := append(o.execInPlace(id, processFile), "--pid-file", pidFile, "-d")
	if console != "" {
		argv = append(argv, "-t", "--console-socket", console)
	}
	return argv
}

func (o ocijail) Pause(string) []string { return nil }

func (o ocijail) ProcessFor(container *specs.Process, spec oci.ExecSpec, who *oci.Identity) (*specs.Process, error) {
	if spec.Privileged {
		return nil, fault.NotSupported("privileged exec is not supported for jails")
	}
	p := oci.ExecProcess(container, spec, who)
	p.User.Umask = container.User.Umask
	return &p, nil
}

// Failure distinguishes ocijail's own errors, which are JSON, from the plain text of
// the forked process that could not become the command.
func (o ocijail) Failure(message []byte) error {
	if text, ok := oci.JSONMessage(message); ok {
		return &oci.StartError{ExitCode: 128, Text: text}
	}
	return oci.NewStartError(oci.RuntimeMessage(message))
}

func (o ocijail) FailsOnStderr() bool { return true }
