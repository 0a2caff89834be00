// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Reasons why a write was not performed, or its outcome is unknown. In
// all cases the caller should read again before it retries.
var (
	// ErrNotLeader means that this node does not lead. Nothing was written.
	ErrNotLeader = errors.New("this node does not lead the cluster")
	// ErrUndecided means that an earlier write is in the log but not applied
	// yet. Nothing was written.
	ErrUndecided = errors.New("an earlier write is still undecided")
	// ErrStale means that the store has changed since the transaction was computed. Nothing
	// was written.
	ErrStale = errors.New("the store changed meanwhile")
	// ErrStorage means that the state directory cannot be written, so this node
	// cannot lead. Nothing was written.
	ErrStorage = errors.New("the state directory cannot be written")
	// ErrUnknown means that the write is in the log and may still be committed.
	ErrUnknown = errors.New("the outcome of the write is unknown")
	// ErrNotMember means that the configuration on disk does not include this
	// server.
	ErrNotMember = errors.New("this server is not a member of the stored cluster")
	// ErrUnknownKey means that the state is encrypted with a key that is not in Config.Keys.
	ErrUnknownKey = errors.New("encrypted with an unknown key")
	// ErrClosed means that the node was shut down.
	ErrClosed = errors.New("the cluster store is closed")
)

// WriteError reports a failed proposal. It wraps one of the errors above. Other
// packages and clients see it as unavailable (errdefs.IsUnavailable, gRPC
// status Unavailable).
type WriteError struct {
	Reason error // one of the errors above
	Cause  error // raft's error; may be nil
}

func (e *WriteError) Error() string {
	advice := "read again and retry"
	if e.Reason == ErrUnknown {
		advice = "read the state before you retry"
	}
	if e.Cause == nil {
		return fmt.Sprintf("write to the cluster store: %v: %s", e.Reason, advice)
	}
	return fmt.Sprintf("write to the cluster store: %v (%v): %s", e.Reason, e.Cause, advice)
}

// Unwrap returns the reason and the cause.
func (e *WriteError) Unwrap() []error {
	if e.Cause == nil {
		return []error{e.Reason}
	}
	return []error{e.Reason, e.Cause}
}

// Unavailable marks the error as errdefs.ErrUnavailable, which becomes HTTP
// status 503.
func (e *WriteError) Unavailable() {}

// GRPCStatus makes gRPC report the error as Unavailable instead of Unknown.
func (e *WriteError) GRPCStatus() *status.Status {
	return status.New(codes.Unavailable, e.Error())
}

// DamagedError describes an unusable file in the state directory, with advice for
// the operator.
type DamagedError struct {
	Path   string
	Advice string
	Err    error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("%s is damaged: %v; %s", e.Path, e.Err, e.Advice)
}

func (e *DamagedError) Unwrap() error { return e.Err }
