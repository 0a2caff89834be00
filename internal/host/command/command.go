// SPDX-License-Identifier: BSD-2-Clause

// Package command runs system tools with a timeout and in the C locale. Its errors have
// the command line, the exit status and the output.
package command

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"satld/internal/host/priority"
)

// DefaultTimeout is the default timeout of a command.
const DefaultTimeout = 10 * time.Second

// NoTimeout lets a command run until its context ends, for streams of any length.
const NoTimeout time.Duration = -1

// outputDelay is how long to wait for the output of a command after it was killed: under
// load it arrives late, and a child of the command may keep the pipe open. The output of
// a command that exits by itself may take until the command's timeout.
const outputDelay = time.Second

// streamDelay is how long the last data of a command without a timeout may take after it has
// exited.
const streamDelay = time.Minute

// killDelay is how long to wait for a command to end after SIGKILL. One that hangs in the
// kernel may never end, and is abandoned.
const killDelay = time.Second

// Command is a call of a tool.
type Command struct {
	Argv    []string // Argv[0] is looked up in PATH
	Stdin   string
	Input   io.Reader     // replaces Stdin; may be read for a while after a command that fails
	Output  io.Writer     // gets the standard output, which Run then does not return; may be nil
	Timeout time.Duration // 0: DefaultTimeout

	Attr    *syscall.SysProcAttr // may be nil
	Lingers bool                 // its children may keep its output open, which is no failure
	Urgent  bool                 // traffic waits for it, so it keeps the priority of satld
}

// New returns a Command without input.
func New(argv ...string) Command { return Command{Argv: argv} }

// String returns the command line, for logs and tests.
func (c Command) String() string { return strings.Join(c.Argv, " ") }

// Runner runs a command and returns its standard output, as Run does. Tests use others.
type Runner func(ctx context.Context, c Command) (stdout string, err error)

// Error describes a command that failed.
type Error struct {
	Command Command
	Status  int    // exit status; -1 if the command did not exit by itself
	Stdout  string // trimmed; some tools, such as route(8), print errors here
	Stderr  string // trimmed
	Err     error  // of the process, or of the context that ended it
}

func (e *Error) Error() string {
	text := fmt.Sprintf("%s: %v", e.Command, e.Err)
	if e.Stderr != "" {
		return text + ": " + e.Stderr
	}
	if e.Stdout != "" && e.Status >= 0 { // if it was killed, these are partial results
		return text + ": " + e.Stdout
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }

// Is reports whether target is a Message that the command printed.
func (e *Error) Is(target error) bool {
	m, ok := target.(Message)
	return ok && (strings.Contains(e.Stderr, string(m)) || strings.Contains(e.Stdout, string(m)))
}

// Refused reports whether err is that of a command that ran and exited with a status other than 0.
func Refused(err error) bool {
	failed, ok := errors.AsType[*Error](err)
	return ok && failed.Status > 0
}

// Run runs a command. It returns at most two seconds after the command's timeout, even if
// the command cannot be killed. Errors are of type *Error.
func Run(ctx context.Context, c Command) (string, error) {
	out, err := run(ctx, c)
	failures := Failures.WithLabelValues(filepath.Base(c.Argv[0])) // the series exists before the first failure
	if err != nil {
		failures.Inc()
	}
	return out, err
}

// Failures counts failed commands by the name of the program. Some failures are expected, such as those of a
// command that looks for something.
var Failures = prometheus.NewCounterVec(prometheus.CounterOpts{
	Name: "satl_external_command_failures_total", Help: "Failed commands of the system by tool, including expected failures.",
}, []string{"tool"})

func run(ctx context.Context, c Command) (string, error) {
	bound := cmp.Or(c.Timeout, DefaultTimeout)
	if bound == NoTimeout {
		bound = streamDelay
	} else {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, bound)
		defer cancel()
	}
	cmd := exec.CommandContext(ctx, c.Argv[0], c.Argv[1:]...)
	cmd.Env = append(os.Environ(), "LC_ALL=C")
	cmd.WaitDelay = bound // starts when the command exits, so that ctx ends first
	if c.Lingers {
		cmd.WaitDelay = outputDelay
	}
	cmd.SysProcAttr = c.Attr
	var stdout, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = c.Input, c.Output, &stderr
	if c.Input == nil {
		cmd.Stdin = strings.NewReader(c.Stdin)
	}
	if c.Output == nil {
		cmd.Stdout = &stdout
	}
	err := cmd.Start()
	if err == nil {
		if !c.Urgent {
			defer priority.Tool(ctx, cmd.Process)()
		} else if err := priority.Restore(cmd.Process.Pid); err != nil {
			slog.Warn("cannot raise the priority of a tool", "tool", c.Argv[0], "err", err)
		}
		done := make(chan error, 1)
		go func() { done <- cmd.Wait() }()
		select {
		case err = <-done:
		case <-ctx.Done():
			select {
			case err = <-done:
			case <-time.After(outputDelay + killDelay): // stdout and stderr are still written to: do not read them
				why := "the command does not end after SIGKILL"
				if errors.Is(cmd.Process.Signal(syscall.Signal(0)), os.ErrProcessDone) {
					why = "the command ended, but a child process holds its output open"
				}
				return "", &Error{Command: c, Status: -1, Err: fmt.Errorf("%w: %s", ctx.Err(), why)}
			}
		}
	}
	if err == nil || c.Lingers && errors.Is(err, exec.ErrWaitDelay) {
		return stdout.String(), nil
	}
	failed := &Error{Command: c, Status: -1, Stdout: strings.TrimSpace(stdout.String()), Stderr: strings.TrimSpace(stderr.String()), Err: err}
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		failed.Status = exit.ExitCode()
	}
	if ctx.Err() != nil {
		failed.Err = fmt.Errorf("%w: %w", ctx.Err(), err)
	}
	return "", failed
}
