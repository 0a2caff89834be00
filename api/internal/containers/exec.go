// SPDX-License-Identifier: BSD-2-Clause

package containers

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/pkg/stringid"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/executor"
	"satld/executor/execs"
	"satld/internal/util/escape"
	"satld/internal/util/fault"
	"satld/jail"
)

// execTarget finds a running container for an exec.
func (h *Handler) execTarget(nameOrID string) (executor.Snapshot, error) {
	c, err := h.Containers.Get(nameOrID)
	switch {
	case err != nil:
		return c, err
	case c.State == executor.Paused:
		return c, fault.Conflict("Container %s is paused, unpause the container before exec", nameOrID)
	case c.State == executor.Restarting:
		return c, errRestarting(c)
	case c.State != executor.Running:
		return c, fault.Conflict("container %s is not running", c.ID)
	}
	return c, nil
}

func (h *Handler) createExec(w http.ResponseWriter, r *http.Request, options container.ExecOptions) error {
	if len(options.Cmd) == 0 || options.Cmd[0] == "" {
		return fault.Invalid("No exec command specified")
	}
	if !httpx.SinceVersion(r, "1.42") || !options.Tty {
		options.ConsoleSize = nil
	}
	if err := admit.ConsoleSize(options.ConsoleSize); err != nil {
		return err
	}
	if err := admit.Env(options.Env); err != nil {
		return err
	}
	keys, err := httpx.ParseDetachKeys(options.DetachKeys)
	if err != nil {
		return err
	}
	c, err := h.execTarget(httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	id := h.execs.Add(c.ID, options, keys, time.Now())
	h.publishExec(c, dockerevents.ActionExecCreate, id, options.Cmd, nil)
	return httpx.WriteJSON(w, http.StatusCreated, &container.ExecCreateResponse{ID: id})
}

// publishExec publishes an event of an exec. As in Docker, exec_create and exec_start
// include the command in their action.
func (h *Handler) publishExec(c executor.Snapshot, action dockerevents.Action, id string, cmd []string, extra map[string]string) {
	if cmd != nil {
		action = dockerevents.Action(string(action) + ": " + escape.Line(cmd[0]+" "+strings.Join(cmd[1:], " ")))
	}
	attributes := map[string]string{"execID": id}
	maps.Copy(attributes, extra)
	h.Events.Publish(containerEvent(c, action, attributes))
}

// startExec runs an exec, detached or over the hijacked connection. After the hijack an
// error can only be written into the stream, so everything that can be checked is
// checked before.
func (h *Handler) startExec(w http.ResponseWriter, r *http.Request) error {
	var options container.ExecStartOptions
	if err := httpx.DecodeOptionalJSON(w, r, &options); err != nil {
		return err
	}
	e, ok := h.execs.Get(httpx.PathVar(r, "id"))
	if !ok {
		return execs.NotFound(httpx.PathVar(r, "id"))
	}
	if !httpx.SinceVersion(r, "1.42") || options.ConsoleSize == nil {
		options.ConsoleSize = e.Options.ConsoleSize
	}
	if err := admit.ConsoleSize(options.ConsoleSize); err != nil {
		return err
	}
	c, err := h.execTarget(e.Container)
	if err != nil {
		return err
	}
	if err := h.execs.Begin(e.ID, time.Now()); err != nil {
		return err
	}
	run := execRun{Handler: h, exec: e, container: c, size: options.ConsoleSize, raw: options.Tty}
	// As in Docker, the process outlives the client's connection.
	ctx := context.WithoutCancel(r.Context())
	if options.Detach {
		if err := run.startProcess(ctx, nil, nil, nil); err != nil {
			return err
		}
		go run.wait()
		w.WriteHeader(http.StatusOK)
		return nil
	}
	st, err := httpx.Hijack(w, r, httpx.StreamType(r, run.raw))
	if err != nil {
		h.execs.End(e.ID, exitNotStarted, time.Now())
		return err
	}
	run.attached(ctx, st)
	return nil
}

// resizeTimeout is how long a resize waits for the start of its exec, as in Docker: clients
// send both at the same time.
const resizeTimeout = 10 * time.Second

func (h *Handler) resizeExec(_ http.ResponseWriter, r *http.Request) error {
	width, height, err := terminalSize(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), resizeTimeout)
	defer cancel()
	e, err := h.execs.AwaitStart(ctx, httpx.PathVar(r, "id"))
	switch {
	case err != nil:
		return err
	case e.Process == nil:
		return fault.NotFound("no such exec: %s has ended", e.ID)
	case !e.Options.Tty:
		return nil // as in Docker: there is nothing to resize
	}
	return e.Process.Resize(width, height)
}

// execJSON is the response of GET /exec/{id}/json.
type execJSON struct {
	ID            string
	Running       bool
	ExitCode      *int // null until it ends
	ProcessConfig execProcess
	OpenStdin     bool
	OpenStderr    bool
	OpenStdout    bool
	CanRemove     bool
	ContainerID   string
	DetachKeys    []byte
	Pid           int
}

type execProcess struct {
	Tty        bool     `json:"tty"`
	Entrypoint string   `json:"entrypoint"`
	Arguments  []string `json:"arguments"`
	Privileged *bool    `json:"privileged,omitempty"`
	User       string   `json:"user,omitempty"`
}

func (h *Handler) inspectExec(w http.ResponseWriter, r *http.Request) error {
	e, ok := h.execs.Get(httpx.PathVar(r, "id"))
	if !ok {
		return execs.NotFound(httpx.PathVar(r, "id"))
	}
	if _, err := h.Containers.Get(e.Container); err != nil {
		return execs.NotFound(e.ID)
	}
	out := execJSON{
		ID: e.ID, ContainerID: e.Container, Running: e.State == execs.Running, Pid: e.Pid,
		OpenStdin: e.Options.AttachStdin, OpenStdout: e.Options.AttachStdout, OpenStderr: e.Options.AttachStderr,
		DetachKeys: []byte{},
		ProcessConfig: execProcess{Tty: e.Options.Tty, Entrypoint: e.Options.Cmd[0], Arguments: e.Options.Cmd[1:],
			Privileged: &e.Options.Privileged, User: e.Options.User},
	}
	if e.Options.DetachKeys != "" {
		out.DetachKeys = e.Keys
	}
	if e.State == execs.Ended {
		out.ExitCode = &e.Code
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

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
		return fault.Invalid("%v", err)
	}
	return err
}

// execRun runs an exec once.
type execRun struct {
	*Handler
	exec      execs.Exec
	container executor.Snapshot
	size      *[2]uint // rows, columns
	raw       bool     // the client expects one raw stream, whether or not the exec has a terminal
	process   jail.Process
}

// startProcess starts the process. If that fails, it marks the exec as ended.
func (x *execRun) startProcess(ctx context.Context, stdin io.Reader, stdout, stderr io.Writer) error {
	spec := x.exec.Spec()
	spec.Stdin, spec.Stdout, spec.Stderr = stdin, stdout, stderr
	if x.size != nil {
		spec.Size = jail.TermSize{Rows: uint16(x.size[0]), Columns: uint16(x.size[1])}
	}
	x.publishExec(x.container, dockerevents.ActionExecStart, x.exec.ID, x.exec.Options.Cmd, nil)
	p, err := x.Containers.Exec(ctx, x.container.ID, spec)
	if err != nil {
		x.execs.End(x.exec.ID, startExitCode(err), time.Now())
		return clientStartError(err)
	}
	x.process = p
	x.execs.SetProcess(x.exec.ID, p)
	return nil
}

// wait waits until the process has ended and its output is written, and records its exit code.
func (x *execRun) wait() {
	code, err := x.process.Wait()
	if err != nil {
		x.Log.Warn("exec process lost", "container", stringid.TruncateID(x.container.ID), "exec", stringid.TruncateID(x.exec.ID), "err", err)
		code = cmp.Or(code, exitNotStarted)
	}
	x.execs.End(x.exec.ID, code, time.Now())
	x.publishExec(x.container, dockerevents.ActionExecDie, x.exec.ID, nil, map[string]string{"exitCode": strconv.Itoa(code)})
}

// attached runs the process with a client's stream as its input and output, and
// closes the stream. It records the exit code before the client sees the end of the
// output, because the client asks for it next.
func (x *execRun) attached(ctx context.Context, st *httpx.Stream) {
	defer st.Finish()
	o := x.exec.Options
	stdout, stderr := st.Writers(x.raw)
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
			d := httpx.NewDetachReader(st, x.exec.Keys, ended)
			stdin, detached = d, d.Detached
		}
	}
	if err := x.startProcess(ctx, stdin, out, errOut); err != nil {
		close(ended)
		x.Log.Warn("exec failed", "container", stringid.TruncateID(x.container.ID), "command", strconv.Quote(o.Cmd[0]), "err", err)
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
		st.Drop()
		x.publishExec(x.container, dockerevents.ActionExecDetach, x.exec.ID, nil, nil)
	}
}
