// SPDX-License-Identifier: BSD-2-Clause

// Package fault makes the errors that clients see. They consist of the message alone, as Docker's
// do; their type, one of containerd/errdefs, carries the class.
package fault

import (
	"fmt"
	"regexp"

	"github.com/containerd/errdefs"

	"satld/internal/util/escape"
)

// Invalid refuses a request that is wrong in itself, with 400.
func Invalid(format string, args ...any) error {
	return errdefs.ErrInvalidArgument.WithMessage(fmt.Sprintf(format, args...))
}

// NotFound reports a missing object, with 404.
func NotFound(format string, args ...any) error {
	return errdefs.ErrNotFound.WithMessage(fmt.Sprintf(format, args...))
}

// Conflict refuses a request because of the state of an object, with 409.
func Conflict(format string, args ...any) error {
	return errdefs.ErrConflict.WithMessage(fmt.Sprintf(format, args...))
}

// Forbidden refuses a request that is never allowed, with 403.
func Forbidden(format string, args ...any) error {
	return errdefs.ErrPermissionDenied.WithMessage(fmt.Sprintf(format, args...))
}

// Unavailable refuses a request that may succeed later or on another node, with 503.
func Unavailable(format string, args ...any) error {
	return errdefs.ErrUnavailable.WithMessage(fmt.Sprintf(format, args...))
}

// NotSupported refuses a feature of Docker that satld lacks, with 501.
func NotSupported(format string, args ...any) error {
	return errdefs.ErrNotImplemented.WithMessage(fmt.Sprintf(format, args...))
}

// classed adds a class of errdefs to err and keeps its text and chain.
type classed struct{ class, err error }

func (c classed) Error() string   { return c.err.Error() }
func (c classed) Unwrap() []error { return []error{c.err, c.class} }

// AsInvalid marks err as the caller's mistake.
func AsInvalid(err error) error { return classed{errdefs.ErrInvalidArgument, err} }

// AsUnavailable marks err as the failure of another server, such as a registry.
func AsUnavailable(err error) error { return classed{errdefs.ErrUnavailable, err} }

// reworded gives an error another text, and keeps its chain.
type reworded struct {
	text string
	err  error
}

func (r reworded) Error() string { return r.text }
func (r reworded) Unwrap() error { return r.err }

// Reword returns an error, which may be nil, with its text changed by edit.
func Reword(err error, edit func(string) string) error {
	if err == nil {
		return nil
	}
	if text := edit(err.Error()); text != err.Error() {
		return reworded{text, err}
	}
	return err
}

// grpcPrefix is what gRPC puts before the text of an error, at its beginning or within it.
var grpcPrefix = regexp.MustCompile(`rpc error: code = [\w()]+ desc = `)

// Text returns an error as users see it, on every way out of the API. Docker shows gRPC's
// prefix too.
func Text(err error) string { return escape.Text(grpcPrefix.ReplaceAllString(err.Error(), "")) }

// Line is like Text for a field that clients print in a table.
func Line(s string) string { return escape.Line(grpcPrefix.ReplaceAllString(s, "")) }
