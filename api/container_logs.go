// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/docker/docker/pkg/jsonmessage"
	"github.com/docker/docker/pkg/stdcopy"

	"satld/executor"
	"satld/jail"
)

// logOptions holds the parameters of a request for logs.
type logOptions struct {
	query      jail.LogQuery
	timestamps bool
	details    bool
}

// readLogOptions parses the query of a request for logs.
func readLogOptions(r *http.Request, now time.Time) (logOptions, error) {
	o := logOptions{timestamps: queryBool(r, "timestamps"), details: queryBool(r, "details")}
	o.query = jail.LogQuery{Stdout: queryBool(r, "stdout"), Stderr: queryBool(r, "stderr"), Follow: queryBool(r, "follow"), Tail: -1}
	if !o.query.Stdout && !o.query.Stderr {
		return o, errInvalid("Bad parameters: you must choose at least one stream")
	}
	// As in Docker, anything but a number means all lines.
	if n, err := strconv.Atoi(r.URL.Query().Get("tail")); err == nil && n >= 0 {
		o.query.Tail = n
	}
	var err error
	if o.query.Since, err = queryTime(r, "since", now); err != nil {
		return o, err
	}
	o.query.Until, err = queryTime(r, "until", now)
	return o, err
}

// logs streams a container's output. Following ends when the container ends or the
// client disconnects.
func (h *containerHandler) logs(w http.ResponseWriter, r *http.Request) error {
	o, err := readLogOptions(r, time.Now())
	if err != nil {
		return err
	}
	c, err := h.containers.Get(pathVar(r, "name"))
	if err != nil {
		return err
	}
	switch {
	case c.State == executor.Removing || c.State == executor.Dead:
		return errConflict("can not get logs from container which is dead or marked for removal")
	case c.HostConfig != nil && !executor.LogReadable(c.HostConfig.LogConfig):
		return errNotSupported("configured logging driver does not support reading")
	}
	tty := c.Config != nil && c.Config.Tty
	w.Header().Set("Content-Type", streamType(r, tty))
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
		awaitEarlyLog(r.Context(), c, h.containers.Get)
	}
	if err := out.copy(r.Context(), h.containers, c.ID); err != nil && r.Context().Err() == nil {
		out.fail(err)
		h.log.Warn("log stream aborted", "container", shortID(c.ID), "err", err)
		if tty && errors.Is(err, jail.ErrOutputLost) {
			panic(http.ErrAbortHandler) // a raw stream has no frame for errors
		}
	}
	return nil
}

// awaitStart waits until a container has started for the first time. It returns
// false if the container is removed or ctx ends first.
func (h *containerHandler) awaitStart(ctx context.Context, id string) bool {
	for {
		// Subscribe first, so that no event is missed between the check and the
		// wait.
		_, changes, cancel := h.events.Subscribe(time.Time{})
		c, err := h.containers.Get(id)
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
	options                 logOptions
	stdout, stderr, control io.Writer
	attributes              string // of the container
	flushNow                func()
	partial                 map[string]bool // by stream: the last line was incomplete
	line                    bytes.Buffer
}

func newLogWriter(w http.ResponseWriter, o logOptions, multiplexed bool) *logWriter {
	l := &logWriter{options: o, stdout: w, stderr: w, control: w, partial: map[string]bool{}}
	l.flushNow = func() { _ = http.NewResponseController(w).Flush() }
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

func (l *logWriter) flush() { l.flushNow() }

// copy writes the requested logs until they end or ctx does.
func (l *logWriter) copy(ctx context.Context, containers containerLogs, id string) error {
	q := l.options.query
	if q.Tail == 0 {
		// LogQuery has no value for "no past lines", so read all lines since now.
		if !q.Follow {
			return nil
		}
		if now := time.Now(); q.Since.Before(now) {
			q.Since = now
		}
		q.Tail = -1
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
	l.line.Reset()
	if !l.partial[line.Stream] {
		if l.options.timestamps {
			l.line.WriteString(line.Time.UTC().Format(jsonmessage.RFC3339NanoFixed))
			l.line.WriteByte(' ')
		}
		if l.options.details {
			l.line.WriteString(l.attributes)
			l.line.WriteByte(' ')
		}
	}
	l.partial[line.Stream] = line.Partial
	l.line.Write(line.Line)
	out := l.stdout
	if line.Stream == "stderr" {
		out = l.stderr
	}
	if _, err := out.Write(l.line.Bytes()); err != nil {
		return fmt.Errorf("write logs: %w", err)
	}
	return nil
}

// fail writes err into the stream, because the status has already been sent.
func (l *logWriter) fail(err error) {
	fmt.Fprintf(l.control, "Error grabbing logs: %s\n", errorText(err))
	l.flush()
}
