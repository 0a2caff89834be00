// SPDX-License-Identifier: BSD-2-Clause

// Package logs streams the output of containers, tasks and services.
package logs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/docker/docker/pkg/stdcopy"
	"github.com/docker/docker/pkg/stringid"
	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sync/semaphore"

	"satld/api/internal/httpx"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/model/events"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

// Cluster has the tasks of all nodes, and their output.
type Cluster interface {
	objects.Reader
	Logs() api.LogsClient
}

// Containers has the containers of this node, and their output.
type Containers interface {
	List() []executor.Snapshot
	Get(nameOrID string) (executor.Snapshot, error)
	Logs(ctx context.Context, nameOrID string, q jail.LogQuery, each func(jail.LogLine) error) error
}

// Handler serves logs.
type Handler struct {
	Cluster    Cluster
	Gate       httpx.Gate
	Containers Containers
	// Readers limits how many logs are read at a time. Further readers are refused, because a
	// follower may never end.
	Readers *semaphore.Weighted // set by Routes
	Events  *events.Log
	Log     *slog.Logger
	Sources Sources
}

// Routes registers the routes.
func (h *Handler) Routes(r httpx.Router) {
	h.Readers = semaphore.NewWeighted(limits.LogReaders)
	r.WhileLoading().Get("/containers/{name:.*}/logs", h.counted(1, h.container))
	r.Get("/services/{id}/logs", h.serve(r, h.service))
	r.Get("/tasks/{id}/logs", h.serve(r, h.task))
}

// SubscriptionReaders is how many readers a request for the logs of a service or task counts as,
// without its containers on this node. It holds the lines of other nodes.
const SubscriptionReaders = 4

// asReaders calls do, which counts as n readers.
func (h *Handler) asReaders(n int64, do func() error) error {
	if !h.Readers.TryAcquire(n) {
		return fault.Unavailable(`too many logs are being read: the limit "log readers" of %d is reached`, limits.LogReaders)
	}
	defer h.Readers.Release(n)
	return do()
}

// counted returns a handler that counts as n readers.
func (h *Handler) counted(n int64, next httpx.HandlerFunc) httpx.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) error {
		return h.asReaders(n, func() error { return next(w, r) })
	}
}

// options holds the parameters of a request for logs.
type options struct {
	query      jail.LogQuery
	timestamps bool
	details    bool
}

// readOptions parses the query of a request for logs.
func readOptions(r *http.Request, now time.Time) (options, error) {
	o := options{timestamps: httpx.QueryBool(r, "timestamps"), details: httpx.QueryBool(r, "details")}
	o.query = jail.LogQuery{Stdout: httpx.QueryBool(r, "stdout"), Stderr: httpx.QueryBool(r, "stderr"), Follow: httpx.QueryBool(r, "follow"), Tail: -1}
	if !o.query.Stdout && !o.query.Stderr {
		return o, fault.Invalid("Bad parameters: you must choose at least one stream")
	}
	// As in Docker, anything but a number means all lines.
	if n, err := strconv.Atoi(r.URL.Query().Get("tail")); err == nil && n >= 0 {
		o.query.Tail = n
	}
	var err error
	if o.query.Since, err = httpx.QueryTime(r, "since", now); err != nil {
		return o, err
	}
	o.query.Until, err = httpx.QueryTime(r, "until", now)
	return o, err
}

// container streams a container's output. Following ends when the container ends or the
// client disconnects.
func (h *Handler) container(w http.ResponseWriter, r *http.Request) error {
	o, err := readOptions(r, time.Now())
	if err != nil {
		return err
	}
	c, err := h.Containers.Get(httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	switch {
	case c.State == executor.Removing || c.State == executor.Dead:
		return fault.Conflict("can not get logs from container which is dead or marked for removal")
	case c.HostConfig != nil && !executor.LogReadable(c.HostConfig.LogConfig):
		return fault.NotSupported("configured logging driver does not support reading")
	}
	tty := c.Config != nil && c.Config.Tty
	w.Header().Set("Content-Type", httpx.StreamType(r, tty))
	w.WriteHeader(http.StatusOK)
	out := newLogWriter(w, o, !tty)
	if o.details {
		out.attributes = logDetails(c.LogAttributes())
	}
	out.flush() // send the header now
	if c.Started.IsZero() {
		if !o.query.Follow {
			return nil // it never ran, so it has no log
		}
		if !h.awaitStart(r.Context(), c.ID) {
			return nil
		}
	}
	if !o.query.Follow {
		awaitEarlyLog(r.Context(), c, h.Containers.Get)
	}
	if err := out.copy(r.Context(), h.Containers, c.ID); err != nil && r.Context().Err() == nil {
		out.fail(err)
		h.Log.Warn("log stream aborted", "container", stringid.TruncateID(c.ID), "err", err)
		if tty && errors.Is(err, jail.ErrOutputLost) {
			panic(http.ErrAbortHandler) // a raw stream has no frame for errors
		}
	}
	return nil
}

// awaitStart waits until a container has started for the first time. It returns
// false if the container is removed or ctx ends first.
func (h *Handler) awaitStart(ctx context.Context, id string) bool {
	for {
		// Subscribe first, so that no event is missed between the check and the
		// wait.
		_, changes, cancel := h.Events.Subscribe(time.Time{})
		c, err := h.Containers.Get(id)
		if err != nil || !c.Started.IsZero() {
			cancel()
			return err == nil
		}
		for waiting := true; waiting; {
			select {
			case m, open := <-changes:
				waiting = open && m.Actor.ID != id
			case <-ctx.Done():
				cancel()
				return false
			}
		}
		cancel()
	}
}

// logWriter writes log lines to a response. The two streams are multiplexed unless
// they come from a terminal.
type logWriter struct {
	options                 options
	stdout, stderr, control io.Writer
	attributes              string // of the container
	flush                   func()
	partial                 map[string]bool // by stream: the last line was incomplete
	line                    bytes.Buffer
}

func newLogWriter(w http.ResponseWriter, o options, multiplexed bool) *logWriter {
	l := &logWriter{options: o, stdout: w, stderr: w, control: w, partial: map[string]bool{}}
	l.flush = func() { _ = http.NewResponseController(w).Flush() }
	if multiplexed {
		l.stdout, l.stderr = stdcopy.NewStdWriter(w, stdcopy.Stdout), stdcopy.NewStdWriter(w, stdcopy.Stderr)
		l.control = stdcopy.NewStdWriter(w, stdcopy.Systemerr)
	}
	return l
}

// logDetails encodes the attributes of a line as in Docker.
func logDetails(attributes map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(attributes)) {
		pairs = append(pairs, url.QueryEscape(name)+"="+url.QueryEscape(attributes[name]))
	}
	return strings.Join(pairs, ",")
}

// copy writes the requested logs until they end or ctx does.
func (l *logWriter) copy(ctx context.Context, containers Containers, id string) error {
	q := l.options.query
	if q.Tail == 0 {
		// LogQuery has no value for "no past lines", so read all lines since now.
		if !q.Follow {
			return nil
		}
		q.Since, q.Tail = loop.Later(q.Since, time.Now()), -1
	}
	return containers.Logs(ctx, id, q, func(line jail.LogLine) error {
		if err := l.write(line); err != nil {
			return err
		}
		if q.Follow {
			l.flush()
		}
		return ctx.Err()
	})
}

// write writes one line. A line in several parts has one timestamp.
func (l *logWriter) write(line jail.LogLine) error {
	first := !l.partial[line.Stream]
	l.partial[line.Stream] = line.Partial
	if err := l.writePart(line, first, l.attributes); err != nil {
		return fmt.Errorf("write logs: %w", err)
	}
	return nil
}

// writePart writes a line or a part of one, if labelled after the timestamp and the details that the client asked for.
func (l *logWriter) writePart(line jail.LogLine, labelled bool, details string) error {
	l.line.Reset()
	if labelled {
		if l.options.timestamps {
			l.line.WriteString(line.Time.UTC().Format(jsonmessage.RFC3339NanoFixed))
			l.line.WriteByte(' ')
		}
		if l.options.details {
			l.line.WriteString(details)
			l.line.WriteByte(' ')
		}
	}
	l.line.Write(line.Line)
	out := l.stdout
	if line.Stream == "stderr" {
		out = l.stderr
	}
	_, err := out.Write(l.line.Bytes())
	return err
}

// fail writes err into the stream, because the status has already been sent.
func (l *logWriter) fail(err error) {
	fmt.Fprintf(l.control, "Error grabbing logs: %s\n", fault.Text(err))
	l.flush()
}

const (
	// earlyLogAge is how long after its start a container's log is not yet read.
	earlyLogAge = 200 * time.Millisecond
	// earlyLogPeriod is the time between two checks whether it has ended.
	earlyLogPeriod = 5 * time.Millisecond
)

// awaitEarlyLog waits until a container has ended or has run for earlyLogAge. Clients read the log of a short
// command right after its start, which works with dockerd because that answers a start later.
func awaitEarlyLog(ctx context.Context, c executor.Snapshot, get func(id string) (executor.Snapshot, error)) {
	if c.HostConfig != nil && c.HostConfig.AutoRemove { // its log would be gone
		return
	}
	ctx, cancel := context.WithTimeout(ctx, earlyLogAge-time.Since(c.Started).Abs()) // the clock may have been set back
	defer cancel()
	for c.State == executor.Running && ctx.Err() == nil {
		time.Sleep(earlyLogPeriod)
		var err error
		if c, err = get(c.ID); err != nil {
			return // reading the log reports it
		}
	}
}
