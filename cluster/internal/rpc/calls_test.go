// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/raft"
)

// An error reaches another node with the code that release 3095a71 sends for it, with its text, and
// without details. Both releases read it in the same way, so they can be mixed.
func TestErrorsOnTheWire(t *testing.T) {
	gone := errdefs.ErrNotFound.WithMessage("no such task")
	for _, c := range []struct {
		err  error
		want codes.Code
	}{
		{gone, codes.NotFound},
		{fmt.Errorf("find address: %w", errdefs.ErrNotFound), codes.NotFound},
		{errors.Join(errors.New("first"), gone), codes.NotFound},
		{errdefs.ErrInvalidArgument.WithMessage("not JSON"), codes.InvalidArgument},
		{errdefs.ErrFailedPrecondition.WithMessage("it has ended"), codes.FailedPrecondition},
		{errdefs.ErrAlreadyExists.WithMessage("taken"), codes.AlreadyExists},
		{errdefs.ErrConflict.WithMessage("already held"), codes.AlreadyExists},
		{errdefs.ErrUnavailable.WithMessage("node n3 stopped answering"), codes.Unavailable},
		{fmt.Errorf("%w: %w", context.DeadlineExceeded, errdefs.ErrUnavailable), codes.Unavailable},
		{fmt.Errorf("%w while copying", context.DeadlineExceeded), codes.Unknown},
		{context.Canceled, codes.Unknown},
		{errors.New("it broke"), codes.Unknown},
		{errdefs.ErrPermissionDenied.WithMessage("not yours"), codes.Unknown},
		{errdefs.ErrNotImplemented.WithMessage("not here"), codes.Unknown},
		{fmt.Errorf("%w: %w", errdefs.ErrUnavailable, gone), codes.NotFound},
	} {
		sent := status.Convert(withCode(c.err))
		if sent.Code() != c.want || sent.Message() != c.err.Error() || len(sent.Details()) > 0 {
			t.Errorf("%v is sent as %v with details %v, want code %v", c.err, sent, sent.Details(), c.want)
		}
		if read := errgrpc.ToNative(sent.Err()); read.Error() != c.err.Error() || status.Code(errgrpc.ToGRPC(read)) != c.want {
			t.Errorf("%v is read as %v", c.err, read)
		}
	}
	for _, err := range []error{nil, ErrNotManager, &raft.WriteError{Reason: raft.ErrStale}} {
		if got := withCode(err); got != err {
			t.Errorf("%v, which has a code, is sent as %v", err, got)
		}
	}
}
