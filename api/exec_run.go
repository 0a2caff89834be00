// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor"
	"satld/internal/events"
	"satld/jail"
)

// exitNotStarted is Docker's exit code for a command that could not be started. It is
// used if the runtime reports no exit code.
const exitNotStarted = 126

// startExitCode returns the exit code for an exec that failed to start.
func startExitCode(err error) int {
	if e := new(jail.StartError); errors.As(err, &e) {
		return e.ExitCode
	}
	return exitNotStarted
}

// clientStartError turns the runtime's error about an invalid command into a 400, as
// Docker does.
func clientStartError(err error) error {
	if e := new(jail.StartError); errors.As(err, &e) {
		return errInvalid("%v", err)
	}
	return err
}

// execRun runs an exec once.
type execRun struct {
	*execHandler
	exec      execution
	container executor.Snapshot
	size      *[2]uint // rows, columns
	raw       bool     // the client expects one raw stream, whether or not the exec has a terminal
	process   jail.Process
}

// startProcess starts the process. If that fails, it marks the exec as ended.
func (x *execRun) startProcess(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
	spec := x.exec.spec()
	spec.Stdin, spec.Stdout, spec.Stderr = stdin, stdout, stderr
	if x.size != nil {
		spec.Size = jail.TermSize{Rows: uint16(x.size[0]), Columns: uint16(x.size[1])}
	}
	x.publish(x.container, dockerevents.ActionExecStart, x.exec.id, x.exec.options.Cmd, nil)
	p, err := x.containers.Exec(ctx, x.container.ID, spec)
	if err != nil {
		x.execs.end(x.exec.id, startExitCode(err), time.Now())
		return clientStartError(err)
	}
	x.process = p
	x.execs.setProcess(x.exec.id, p)
	return nil
}

// wait waits until the process has ended and its output is written, and records its exit code.
func (x *execRun) wait() {
	code, err := x.process.Wait()
	if err != nil {
		x.log.Warn("exec process lost", "container", shortID(x.container.ID), "exec", shortID(x.exec.id), "err", err)
		if code == 0 {
			code = exitNotStarted
		}
	}
	x.execs.end(x.exec.id, code, time.Now())
	x.publish(x.container, dockerevents.ActionExecDie, x.exec.id, nil, map[string]string{"exitCode": events.ExitCode(code)})
}

// attached runs the process with a client's stream as its input and output, and
// closes the stream. It records the exit code before the client sees the end of the
// output, because the client asks for it next.
func (x *execRun) attached(ctx context.Context, st *stream) {
	defer st.finish()
	o := x.exec.options
	stdout, stderr := st.writers(x.raw)
	var out, errOut io.Writer
	if o.AttachStdout {
		out = stdout
	}
	if o.AttachStderr {
		errOut = stderr
		if o.Tty && out == nil {
			out = stdout // a terminal has one output
		}
	}
	var stdin io.Reader
	var detached <-chan struct{}
	ended := make(chan struct{})
	if o.AttachStdin {
		stdin = st
		if o.Tty {
			d := newDetachReader(st, x.exec.keys, ended)
			stdin, detached = d, d.detached
		}
	}
	if err := x.startProcess(ctx, stdin, out, errOut); err != nil {
		close(ended)
		x.log.Warn("exec failed", "container", shortID(x.container.ID), "command", strconv.Quote(o.Cmd[0]), "err", err)
		fmt.Fprintf(stdout, "%v\r\n", err)
		return
	}
	go func() {
		defer close(ended)
		x.wait()
	}()
	select {
	case <-ended:
	case <-detached:
		st.drop()
		x.publish(x.container, dockerevents.ActionExecDetach, x.exec.id, nil, nil)
	}
}
