// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"

	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/executor"
	"satld/internal/events"
	"satld/jail"
)

// containerEvent returns an event of a container. Its attributes are Docker's
// (labels, image and name) and extra.
func containerEvent(c executor.Snapshot, action dockerevents.Action, extra map[string]string) dockerevents.Message {
	attributes := shownLabels(c)
	attributes["image"], attributes["name"] = c.Image, c.Name
	maps.Copy(attributes, extra)
	return events.Container(action, c.ID, attributes)
}

// attachTarget is what a request attaches to.
type attachTarget struct {
	container             executor.Snapshot // before the client gets a response
	keys                  []byte            // to detach
	logs, live            bool
	stdin, stdout, stderr bool
}

func (h *containerHandler) attachTarget(r *http.Request) (t attachTarget, err error) {
	if t.keys, err = parseDetachKeys(r.URL.Query().Get("detachKeys")); err != nil {
		return t, err
	}
	name := pathVar(r, "name")
	if t.container, err = h.containers.Get(name); err != nil {
		return t, err
	}
	if t.container.State == executor.Paused {
		return t, errConflict("container %s is paused, unpause the container before attach", name)
	}
	if t.container.State == executor.Restarting {
		return t, errRestarting(t.container)
	}
	t.logs, t.live = queryBool(r, "logs"), queryBool(r, "stream")
	t.stdin, t.stdout, t.stderr = queryBool(r, "stdin"), queryBool(r, "stdout"), queryBool(r, "stderr")
	return t, nil
}

func (t attachTarget) tty() bool { return t.container.Config != nil && t.container.Config.Tty }

// attach connects a client to a container's output and input over the hijacked
// connection, and can replay its logs first. `docker run` attaches before it starts
// the container.
func (h *containerHandler) attach(w http.ResponseWriter, r *http.Request) error {
	t, err := h.attachTarget(r)
	if err != nil {
		return err
	}
	delivered := h.deliveries.begin(r, t)
	st, err := hijack(w, r, streamType(r, t.tty()))
	if err != nil {
		delivered(err)
		return err
	}
	h.serveAttached(r.Context(), st, t, t.tty(), delivered)
	return nil
}

// serveAttached copies between a container and a client until one of them ends, and closes the
// stream. raw means that the client expects one stream without frames. delivered gets the result
// before the stream is closed, which waits for the client.
func (h *containerHandler) serveAttached(ctx context.Context, st *stream, t attachTarget, raw bool, delivered func(error)) {
	defer st.finish()
	c := t.container
	a := attachment{containers: h.containers, stream: st, seen: c, tty: t.tty(), keys: t.keys, logs: t.logs, live: t.live}
	stdout, stderr := st.writers(raw)
	if t.stdout {
		a.stdout = stdout
	}
	if t.stderr {
		a.stderr = stderr
	}
	// Without OpenStdin the container does not read the client's input.
	a.stdin = t.stdin && c.Config != nil && c.Config.OpenStdin

	h.events.Publish(containerEvent(c, dockerevents.ActionAttach, nil))
	err := a.run(context.WithoutCancel(ctx))
	if errors.Is(err, errDetached) {
		h.events.Publish(containerEvent(c, dockerevents.ActionDetach, nil))
		err = nil
	}
	if err != nil {
		h.log.Warn("attach failed", "container", shortID(c.ID), "err", err)
		if !raw && errors.Is(err, jail.ErrOutputLost) {
			stdout = stdcopy.NewStdWriter(st, stdcopy.Systemerr) // clients fail on this frame
		}
		fmt.Fprintln(stdout, "Error attaching:", err)
	}
	delivered(err)
}

// errDetached means that the client detached or disconnected. The container continues.
var errDetached = errors.New("detached")

// attachment connects one client to one container.
type attachment struct {
	containers interface {
		containerLister
		containerLogs
		containerStreams
	}
	stream         *stream
	seen           executor.Snapshot // the container before the client got a response
	tty            bool
	keys           []byte
	stdin          bool
	stdout, stderr io.Writer // nil: not requested
	logs, live     bool
}

// run copies until the container ends. It returns errDetached if the client types
// the detach keys or disconnects.
func (a *attachment) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.stream.whenGone(func() { cancel(errDetached) })
	go a.stream.watch(ctx, a.stream.drop)

	if !a.stdin && a.stdout == nil && a.stderr == nil {
		return nil
	}
	if !a.live {
		if a.logs {
			return a.replay(ctx)
		}
		return nil
	}
	var stdin io.Reader
	if a.stdin {
		stdin = a.stream
		if a.tty {
			d := newDetachReader(a.stream, a.keys, ctx.Done())
			stdin = d
			go func() {
				select {
				case <-d.detached:
					cancel(errDetached)
				case <-ctx.Done():
				}
			}()
		}
	}
	err := a.containers.Attach(ctx, a.seen.ID, executor.AttachOptions{Stdin: stdin, Stdout: a.stdout, Stderr: a.stderr, Logs: a.logs, Seen: a.seen})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}

// replay writes what the container has logged.
func (a *attachment) replay(ctx context.Context) error {
	q := jail.LogQuery{Stdout: a.stdout != nil, Stderr: a.stderr != nil, Tail: -1}
	if !q.Stdout && !q.Stderr {
		return nil
	}
	err := a.containers.Logs(ctx, a.seen.ID, q, func(line jail.LogLine) error {
		out := a.stdout
		if line.Stream == "stderr" {
			out = a.stderr
		}
		if out != nil {
			_, _ = out.Write(line.Line)
		}
		return ctx.Err()
	})
	if cause := context.Cause(ctx); cause != nil {
		return cause
	}
	return err
}
