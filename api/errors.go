// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"syscall"

	"github.com/containerd/errdefs"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/escape"
)

// These errors consist of the message alone, as Docker's do; their type carries the
// class.

func errInvalid(format string, args ...any) error { // 400
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

func errNotFound(format string, args ...any) error { // 404
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf(format, args...))
}

func errConflict(format string, args ...any) error { // 409
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf(format, args...))
}

func errForbidden(format string, args ...any) error { // 403
	return errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf(format, args...))
}

func errUnavailable(format string, args ...any) error { // 503
	return errdefs.ErrUnavailable.WithMessage(fmt.Sprintf(format, args...))
}

// errNotSupported refuses a feature of Docker that satld lacks, with 501.
func errNotSupported(format string, args ...any) error {
	return errdefs.ErrNotImplemented.WithMessage(fmt.Sprintf(format, args...))
}

// grpcPrefix is what gRPC puts before the text of an error, at its beginning or within it.
var grpcPrefix = regexp.MustCompile(`rpc error: code = [\w()]+ desc = `)

// errorText returns an error as users see it, on every way out of the API. Docker shows gRPC's
// prefix too.
func errorText(err error) string { return escape.Text(grpcPrefix.ReplaceAllString(err.Error(), "")) }

// plainText is like errorText for a field that clients print in a table.
func plainText(s string) string { return escape.Line(grpcPrefix.ReplaceAllString(s, "")) }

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
}

// statusOf returns the HTTP status for err. Every error response gets its status
// here.
func statusOf(err error) int {
	var tooBig *http.MaxBytesError
	if errors.As(err, &tooBig) {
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
