// SPDX-License-Identifier: BSD-2-Clause

package oci

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"satld/internal/host/command"
	"satld/jail/shim"
)

// Driver describes a container runtime: its bundles and its command lines. It runs nothing
// itself.
type Driver interface {
	// Config returns the bundle's config.json.
	Config(spec Spec, who Identity) (*specs.Spec, error)
	// ProcessFor returns the process of an exec, based on the container's own. who
	// is nil if the exec names no user.
	ProcessFor(container *specs.Process, spec ExecSpec, who *Identity) (*specs.Process, error)
	Create(id, bundle, pidFile, log string, console bool) []string
	Start(id string) shim.StartRequest
	// Exec returns the command that starts a process, ends, and leaves the process behind.
	// console, if not empty, is the socket that receives the terminal.
	Exec(id, processFile, pidFile, log, console string) []string
	// Failure converts the runtime's message about a command that it could not start to an
	// error.
	Failure(message []byte) error
	// FailsOnStderr reports whether the runtime writes that message to the command's stderr,
	// and not to its log.
	FailsOnStderr() bool
	Pause(id string) []string // nil if the System has a Freezer
}

// RuntimeLimit bounds each command of the runtime.
const RuntimeLimit = 60 * time.Second

// Run runs a command of the runtime as a child of the daemon.
func Run(ctx context.Context, argv []string) error {
	return runWith(ctx, argv, &syscall.SysProcAttr{})
}

// RunOrDie is like Run, but the command is killed when the daemon dies.
func RunOrDie(ctx context.Context, argv []string) error {
	runtime.LockOSThread() // Pdeathsig refers to the thread
	defer runtime.UnlockOSThread()
	return runWith(ctx, argv, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL})
}

// runWith runs a command of the runtime. The Stderr of its error is the runtime's message.
func runWith(ctx context.Context, argv []string, attr *syscall.SysProcAttr) error {
	attr.Setpgid = true // ^C at the daemon must not interrupt it
	_, err := command.Run(ctx, command.Command{Argv: argv, Timeout: RuntimeLimit, Attr: attr, Lingers: true})
	if failed, ok := errors.AsType[*command.Error](err); ok {
		failed.Stderr = RuntimeMessage([]byte(failed.Stderr))
	}
	return err
}

// RuntimeMessage returns the error message in a runtime's log: the last error logged as JSON,
// or else the last line.
func RuntimeMessage(log []byte) string {
	text, ok := JSONMessage(log)
	if !ok {
		for line := range bytes.Lines(log) {
			if line = bytes.TrimSpace(line); len(line) > 0 {
				text = string(line)
			}
		}
	}
	for _, noise := range []string{"runc create failed: ", "exec failed: "} {
		text = strings.TrimPrefix(text, noise)
	}
	return text
}

// JSONMessage returns the message of the last error that was logged as JSON, or of
// the first JSON line if none is an error.
func JSONMessage(log []byte) (text string, ok bool) {
	for line := range bytes.Lines(log) {
		var entry struct{ Level, Msg string }
		if err := json.Unmarshal(line, &entry); err != nil || entry.Msg == "" {
			continue
		}
		if entry.Level == "error" || entry.Level == "fatal" || !ok {
			text, ok = entry.Msg, true
		}
	}
	return text, ok
}

// StartError is the error of a command that could not be started in a container.
type StartError struct {
	// ExitCode is what Docker reports (package daemon of docker/docker): 127 if
	// the command was not found, 126 if it cannot be executed, 128 otherwise.
	ExitCode int
	Text     string // the runtime's message
}

func (e *StartError) Error() string { return e.Text }

// NewStartError returns a StartError with the exit code for the runtime's message.
func NewStartError(text string) error {
	code := 128
	low := strings.ToLower(text)
	says := func(messages ...string) bool {
		return slices.ContainsFunc(messages, func(m string) bool { return strings.Contains(low, m) })
	}
	switch {
	case says("executable file not found", "no such file or directory", "system cannot find the file specified"):
		code = 127
	case says("permission denied", "is a directory", "exec format error", "not a directory"):
		code = 126
	}
	return &StartError{ExitCode: code, Text: text}
}
