// SPDX-License-Identifier: BSD-2-Clause

package httpx

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"syscall"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// response records whether a response has started, so that a later error is
// logged and not written into it. http.ResponseController reaches Hijack and
// deadlines through Unwrap.
type response struct {
	http.ResponseWriter
	started bool
	duplex  bool // see RespondBeforeBody
}

func (w *response) WriteHeader(status int) {
	w.started = true
	w.ResponseWriter.WriteHeader(status)
}

func (w *response) Write(p []byte) (int, error) {
	w.started = true
	return w.ResponseWriter.Write(p)
}

// Flush implements http.Flusher.
func (w *response) Flush() {
	w.started = true
	_ = http.NewResponseController(w.ResponseWriter).Flush()
}

// Unwrap returns the wrapped writer, for http.ResponseController.
func (w *response) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// MarkStarted marks the response of a hijacked connection as started.
func MarkStarted(w http.ResponseWriter) {
	if w, ok := w.(*response); ok {
		w.started = true
	}
}

// RespondBeforeBody allows a response while the client is still sending its body. By
// default net/http reads part of the body and then closes the connection, and clients
// that send everything before they read would get an error.
func RespondBeforeBody(w http.ResponseWriter) {
	if w, ok := w.(*response); ok {
		w.duplex = true
	}
	_ = http.NewResponseController(w).EnableFullDuplex() // HTTP/1 connections only
}

// DiscardBody reads the rest of a request's body after the response, for at most
// bodyTimeout. Otherwise the client's write fails, and many clients then do not read
// the response.
func DiscardBody(w http.ResponseWriter, r *http.Request) {
	if r.Body == nil || r.Body == http.NoBody || r.Header.Get("Expect") != "" {
		return // there is no body, or the client waits for the response before it sends one
	}
	c := http.NewResponseController(w)
	_ = c.Flush()
	if c.SetReadDeadline(time.Now().Add(bodyTimeout)) != nil {
		return // without a deadline the client could hold the connection forever
	}
	_, _ = io.Copy(io.Discard, r.Body)
	_ = c.SetReadDeadline(time.Time{})
}

// classes maps error classes to statuses; the first match counts.
var classes = []struct {
	is     func(error) bool
	status int
}{
	{errdefs.IsNotFound, http.StatusNotFound},
	{errdefs.IsInvalidArgument, http.StatusBadRequest},
	{errdefs.IsOutOfRange, http.StatusBadRequest},
	{errdefs.IsConflict, http.StatusConflict},
	{errdefs.IsAlreadyExists, http.StatusConflict},
	{errdefs.IsFailedPrecondition, http.StatusConflict},
	{errdefs.IsUnauthorized, http.StatusUnauthorized},
	{errdefs.IsPermissionDenied, http.StatusForbidden},
	{errdefs.IsNotModified, http.StatusNotModified},
	{errdefs.IsNotImplemented, http.StatusNotImplemented},
	{errdefs.IsUnavailable, http.StatusServiceUnavailable},
}

// grpcStatuses maps the codes of SwarmKit's control API to statuses, as Docker does.
var grpcStatuses = map[codes.Code]int{
	codes.InvalidArgument:    http.StatusBadRequest,
	codes.NotFound:           http.StatusNotFound,
	codes.AlreadyExists:      http.StatusConflict,
	codes.PermissionDenied:   http.StatusForbidden,
	codes.FailedPrecondition: http.StatusBadRequest,
	codes.Unauthenticated:    http.StatusUnauthorized,
	codes.OutOfRange:         http.StatusBadRequest,
	codes.Unimplemented:      http.StatusNotImplemented,
	codes.Unavailable:        http.StatusServiceUnavailable,
	// Docker answers 500, but a lost quorum or leader is worth a retry.
	codes.DeadlineExceeded: http.StatusServiceUnavailable,
	codes.Canceled:         http.StatusServiceUnavailable, // this manager has changed its role or address
}

// Status returns the HTTP status for err. Every error response gets its status
// here.
func Status(err error) int {
	if _, tooBig := errors.AsType[*http.MaxBytesError](err); tooBig {
		return http.StatusRequestEntityTooLarge
	}
	for _, c := range classes {
		if c.is(err) {
			return c.status
		}
	}
	if s, ok := status.FromError(err); ok {
		if code, known := grpcStatuses[s.Code()]; known {
			return code
		}
		return http.StatusInternalServerError
	}
	switch {
	case errors.Is(err, syscall.ENOSPC):
		return http.StatusInsufficientStorage
	case errors.Is(err, fs.ErrPermission):
		return http.StatusForbidden
	case errors.Is(err, context.DeadlineExceeded):
		return http.StatusServiceUnavailable
	}
	return http.StatusInternalServerError
}

// Result responds with 200 and v as JSON, unless err is set.
func Result(w http.ResponseWriter, v any, err error) error {
	if err != nil {
		return err
	}
	return WriteJSON(w, http.StatusOK, v)
}

// NoContent responds with 204, unless err is set.
func NoContent(w http.ResponseWriter, err error) error {
	if err == nil {
		w.WriteHeader(http.StatusNoContent)
	}
	return err
}

// SendArchive lets write write an archive as the response. After an error in the middle
// it breaks the connection, so that the archive does not look complete.
func SendArchive(w http.ResponseWriter, r *http.Request, log *slog.Logger, write func(io.Writer) error) error {
	out := &countedWriter{to: w}
	err := write(out)
	if err == nil {
		return nil
	}
	if out.n == 0 {
		w.Header().Del("Content-Type")
		w.Header().Del("X-Docker-Container-Path-Stat")
		return err
	}
	if r.Context().Err() == nil {
		log.Error("archive aborted", "path", r.URL.Path, "err", err)
	}
	panic(http.ErrAbortHandler)
}

// countedWriter counts the bytes written.
type countedWriter struct {
	to io.Writer
	n  int64
}

func (c *countedWriter) Write(p []byte) (int, error) {
	n, err := c.to.Write(p)
	c.n += int64(n)
	return n, err
}
