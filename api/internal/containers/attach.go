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
	"sync"

	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/docker/docker/pkg/stringid"
	"golang.org/x/net/websocket"

	"satld/api/internal/httpx"
	"satld/executor"
	"satld/internal/model/events"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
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

func (h *Handler) attachTarget(r *http.Request) (t attachTarget, err error) {
	if t.keys, err = httpx.ParseDetachKeys(r.URL.Query().Get("detachKeys")); err != nil {
		return t, err
	}
	name := httpx.PathVar(r, "name")
	if t.container, err = h.Containers.Get(name); err != nil {
		return t, err
	}
	if t.container.State == executor.Paused {
		return t, fault.Conflict("container %s is paused, unpause the container before attach", name)
	}
	if t.container.State == executor.Restarting {
		return t, errRestarting(t.container)
	}
	t.logs, t.live = httpx.QueryBool(r, "logs"), httpx.QueryBool(r, "stream")
	t.stdin, t.stdout, t.stderr = httpx.QueryBool(r, "stdin"), httpx.QueryBool(r, "stdout"), httpx.QueryBool(r, "stderr")
	return t, nil
}

func (t attachTarget) tty() bool { return t.container.Config != nil && t.container.Config.Tty }

// attach connects a client to a container's output and input over the hijacked
// connection, and can replay its logs first. `docker run` attaches before it starts
// the container.
func (h *Handler) attach(w http.ResponseWriter, r *http.Request) error {
	t, err := h.attachTarget(r)
	if err != nil {
		return err
	}
	delivered := h.deliveries.begin(r, t)
	st, err := httpx.Hijack(w, r, httpx.StreamType(r, t.tty()))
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
func (h *Handler) serveAttached(ctx context.Context, st *httpx.Stream, t attachTarget, raw bool, delivered func(error)) {
	defer st.Finish()
	c := t.container
	a := attachment{attachTarget: t, containers: h.Containers, stream: st}
	stdout, stderr := st.Writers(raw)
	if t.stdout {
		a.out = stdout
	}
	if t.stderr {
		a.errOut = stderr
	}
	// Without OpenStdin the container does not read the client's input.
	a.stdin = t.stdin && c.Config != nil && c.Config.OpenStdin

	h.Events.Publish(containerEvent(c, dockerevents.ActionAttach, nil))
	err := a.run(context.WithoutCancel(ctx))
	if errors.Is(err, httpx.ErrDetached) {
		h.Events.Publish(containerEvent(c, dockerevents.ActionDetach, nil))
		err = nil
	}
	if err != nil {
		h.Log.Warn("attach failed", "container", stringid.TruncateID(c.ID), "err", err)
		if !raw && errors.Is(err, jail.ErrOutputLost) {
			stdout = stdcopy.NewStdWriter(st, stdcopy.Systemerr) // clients fail on this frame
		}
		fmt.Fprintln(stdout, "Error attaching:", err)
	}
	delivered(err)
}

// attachment connects one client to one container.
type attachment struct {
	attachTarget
	containers  Backend
	stream      *httpx.Stream
	out, errOut io.Writer // nil: not requested
}

// run copies until the container ends. It returns ErrDetached if the client types
// the detach keys or disconnects.
func (a *attachment) run(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	a.stream.WhenGone(func() { cancel(httpx.ErrDetached) })
	go a.stream.Watch(ctx, a.stream.Drop)

	if !a.stdin && !a.stdout && !a.stderr {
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
		if a.tty() {
			d := httpx.NewDetachReader(a.stream, a.keys, ctx.Done())
			stdin = d
			go func() {
				if loop.Wait(ctx, d.Detached, -1) {
					cancel(httpx.ErrDetached)
				}
			}()
		}
	}
	err := a.containers.Attach(ctx, a.container.ID, executor.AttachOptions{Stdin: stdin, Stdout: a.out, Stderr: a.errOut, Logs: a.logs, Seen: a.container})
	return cmp.Or(context.Cause(ctx), err)
}

// replay writes what the container has logged.
func (a *attachment) replay(ctx context.Context) error {
	q := jail.LogQuery{Stdout: a.stdout, Stderr: a.stderr, Tail: -1}
	if !q.Stdout && !q.Stderr {
		return nil
	}
	err := a.containers.Logs(ctx, a.container.ID, q, func(line jail.LogLine) error {
		out := a.out
		if line.Stream == "stderr" {
			out = a.errOut
		}
		if out != nil {
			_, _ = out.Write(line.Line)
		}
		return ctx.Err()
	})
	return cmp.Or(context.Cause(ctx), err)
}

// attachWebsocket is like attach, over a websocket. All output is in binary messages, without
// frames of its own.
func (h *Handler) attachWebsocket(w http.ResponseWriter, r *http.Request) error {
	t, err := h.attachTarget(r)
	if err != nil {
		return err
	}
	httpx.MarkStarted(w)
	server := websocket.Server{Handler: func(ws *websocket.Conn) {
		ws.PayloadType = websocket.BinaryFrame
		conn := &websocketConn{Conn: ws}
		st := httpx.NewStream(conn)
		conn.ended = st.Drop
		all := !httpx.SinceVersion(r, "1.42") // older clients do not choose streams
		t.stdin, t.stdout, t.stderr = all || t.stdin, all || t.stdout, all || t.stderr
		if !t.stdin {
			go func() { _, _ = io.Copy(io.Discard, st) }() // to see the client close the websocket
		}
		h.serveAttached(r.Context(), st, t, true, func(error) {})
	}}
	server.ServeHTTP(httpx.Hijackable{ResponseWriter: w}, r)
	return nil
}

// websocketConn calls ended when the client has closed the websocket. It has no half-closed
// state.
type websocketConn struct {
	*websocket.Conn
	ended func()
}

func (c *websocketConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if err != nil {
		c.ended()
	}
	return n, err
}

// deliveries tracks the output of `docker run` and `docker start -a`, which attach, ask for the
// exit status, and then start the container. Once they have that status, they ignore errors of the
// output, so it must follow the last byte. Other clients get the status at once, because they may
// read the output only afterwards.
type deliveries struct {
	pending sync.Map // *delivery by container ID, until the client asks for the exit status
}

// delivery is the output of one run on its way to a client.
type delivery struct {
	done chan struct{}
	err  error // why the output is incomplete; valid when done is closed
}

// begin registers an attach request, before it is answered. end takes the result.
func (ds *deliveries) begin(r *http.Request, t attachTarget) (end func(error)) {
	if httpx.ClientOf(r) == httpx.OtherClient || t.container.State.Live() {
		return func(error) {}
	}
	d := &delivery{done: make(chan struct{})}
	ds.pending.Store(t.container.ID, d)
	return func(err error) {
		ds.pending.CompareAndDelete(t.container.ID, d)
		d.err = err
		close(d.done)
	}
}

// claim returns the delivery that a wait request belongs to, or nil. The CLI names the container
// by its full ID.
func (ds *deliveries) claim(r *http.Request) *delivery {
	if httpx.ClientOf(r) == httpx.OtherClient {
		return nil
	}
	found, _ := ds.pending.LoadAndDelete(httpx.PathVar(r, "name"))
	d, _ := found.(*delivery)
	return d
}

// await waits until the output is sent, and returns an error if it is incomplete.
func (d *delivery) await(ctx context.Context) error {
	select {
	case <-d.done:
		return d.err
	case <-ctx.Done():
		return ctx.Err()
	}
}
