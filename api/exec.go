// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/docker/docker/api/types/container"
	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor"
	"satld/internal/escape"
	"satld/internal/events"
	"satld/jail"
)

// execHandler serves /exec and the creation of execs.
type execHandler struct {
	containers interface {
		containerLister
		containerExec
	}
	execs  *execRegistry
	events *events.Log
	log    *slog.Logger
}

func (h *execHandler) routes(r routes) {
	local := r.whileLoading()
	local.post("/containers/{name:.*}/exec", h.create)
	local.post("/exec/{id}/start", h.start)
	local.post("/exec/{id}/resize", h.resize)
	local.get("/exec/{id}/json", h.inspect)
}

// target finds a running container for an exec.
func (h *execHandler) target(nameOrID string) (executor.Snapshot, error) {
	c, err := h.containers.Get(nameOrID)
	switch {
	case err != nil:
		return c, err
	case c.State == executor.Paused:
		return c, errConflict("Container %s is paused, unpause the container before exec", nameOrID)
	case c.State == executor.Restarting:
		return c, errRestarting(c)
	case c.State != executor.Running:
		return c, errConflict("container %s is not running", c.ID)
	}
	return c, nil
}

func (h *execHandler) create(w http.ResponseWriter, r *http.Request) error {
	var options container.ExecOptions
	if err := decodeJSON(w, r, &options); err != nil {
		return err
	}
	if len(options.Cmd) == 0 || options.Cmd[0] == "" {
		return errInvalid("No exec command specified")
	}
	if !sinceVersion(r, "1.42") || !options.Tty {
		options.ConsoleSize = nil
	}
	if err := checkConsoleSize(options.ConsoleSize); err != nil {
		return err
	}
	if err := checkEnv(options.Env); err != nil {
		return err
	}
	keys, err := parseDetachKeys(options.DetachKeys)
	if err != nil {
		return err
	}
	c, err := h.target(pathVar(r, "name"))
	if err != nil {
		return err
	}
	id := h.execs.add(c.ID, options, keys, time.Now())
	h.publish(c, dockerevents.ActionExecCreate, id, options.Cmd, nil)
	return writeJSON(w, http.StatusCreated, &container.ExecCreateResponse{ID: id})
}

// publish publishes an event of an exec. As in Docker, exec_create and exec_start
// include the command in their action.
func (h *execHandler) publish(c executor.Snapshot, action dockerevents.Action, id string, cmd []string, extra map[string]string) {
	if cmd != nil {
		action = dockerevents.Action(string(action) + ": " + escape.Line(cmd[0]+" "+strings.Join(cmd[1:], " ")))
	}
	attributes := map[string]string{"execID": id}
	for k, v := range extra {
		attributes[k] = v
	}
	h.events.Publish(containerEvent(c, action, attributes))
}

// checkConsoleSize refuses impossible terminal sizes (rows, columns).
func checkConsoleSize(size *[2]uint) error {
	if size != nil && (size[0] > 65535 || size[1] > 65535) {
		return errInvalid("invalid console size %dx%d: must be at most 65535", size[0], size[1])
	}
	return nil
}

// start runs an exec, detached or over the hijacked connection. After the hijack an
// error can only be written into the stream, so everything that can be checked is
// checked before.
func (h *execHandler) start(w http.ResponseWriter, r *http.Request) error {
	var options container.ExecStartOptions
	if err := decodeOptionalJSON(w, r, &options); err != nil {
		return err
	}
	e, ok := h.execs.get(pathVar(r, "id"))
	if !ok {
		return errNoSuchExec(pathVar(r, "id"))
	}
	if !sinceVersion(r, "1.42") || options.ConsoleSize == nil {
		options.ConsoleSize = e.options.ConsoleSize
	}
	if err := checkConsoleSize(options.ConsoleSize); err != nil {
		return err
	}
	c, err := h.target(e.container)
	if err != nil {
		return err
	}
	if err := h.execs.begin(e.id, time.Now()); err != nil {
		return err
	}
	run := execRun{execHandler: h, exec: e, container: c, size: options.ConsoleSize, raw: options.Tty}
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
	st, err := hijack(w, r, streamType(r, run.raw))
	if err != nil {
		h.execs.end(e.id, exitNotStarted, time.Now())
		return err
	}
	run.attached(ctx, st)
	return nil
}

// resizeTimeout is how long a resize waits for the start of its exec, as in Docker: clients
// send both at the same time.
const resizeTimeout = 10 * time.Second

func (h *execHandler) resize(w http.ResponseWriter, r *http.Request) error {
	width, height, err := terminalSize(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), resizeTimeout)
	defer cancel()
	e, err := h.execs.awaitStart(ctx, pathVar(r, "id"))
	switch {
	case err != nil:
		return err
	case e.process == nil:
		return errNotFound("no such exec: %s has ended", e.id)
	case !e.options.Tty:
		w.WriteHeader(http.StatusOK) // as in Docker: there is nothing to resize
		return nil
	}
	if err := e.process.Resize(width, height); err != nil {
		return err
	}
	w.WriteHeader(http.StatusOK)
	return nil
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

func (h *execHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	e, ok := h.execs.get(pathVar(r, "id"))
	if !ok {
		return errNoSuchExec(pathVar(r, "id"))
	}
	if _, err := h.containers.Get(e.container); err != nil {
		return errNoSuchExec(e.id)
	}
	out := execJSON{
		ID: e.id, ContainerID: e.container, Running: e.state == execRunning, Pid: e.pid,
		OpenStdin: e.options.AttachStdin, OpenStdout: e.options.AttachStdout, OpenStderr: e.options.AttachStderr,
		DetachKeys: []byte{},
		ProcessConfig: execProcess{Tty: e.options.Tty, Entrypoint: e.options.Cmd[0], Arguments: e.options.Cmd[1:],
			Privileged: &e.options.Privileged, User: e.options.User},
	}
	if e.options.DetachKeys != "" {
		out.DetachKeys = e.keys
	}
	if e.state == execEnded {
		out.ExitCode = &e.code
	}
	return writeJSON(w, http.StatusOK, &out)
}

// spec returns the exec's options for the runtime.
func (e execution) spec() jail.ExecSpec {
	return jail.ExecSpec{Args: e.options.Cmd, Env: e.options.Env, Cwd: e.options.WorkingDir, User: e.options.User,
		TTY: e.options.Tty, Privileged: e.options.Privileged}
}
