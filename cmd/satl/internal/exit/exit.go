// SPDX-License-Identifier: BSD-2-Clause

// Package exit turns errors and signals into satl's last message and exit status.
package exit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"

	"satld/cmd/satl/internal/rebrand"
	"satld/internal/util/escape"
)

// ErrorText returns the text to print for an error, or "" if a signal ended the command.
func ErrorText(err error) string {
	if err == nil || errdefs.IsCanceled(err) || errors.As(err, new(SignalError)) {
		return ""
	}
	return escape.Text(rebrand.Error(err.Error()))
}

// Code returns the exit status for an error, as docker does: 125 for a usage error,
// that of the container for run and exec, and 128 + N if signal N ended the command.
func Code(err error) int {
	if err == nil {
		return 0
	}
	if ended, ok := errors.AsType[SignalError](err); ok {
		return 128 + int(ended.Signal)
	}
	if errdefs.IsCanceled(err) {
		return 0
	}
	if status, ok := errors.AsType[cli.StatusError](err); ok && status.StatusCode != 0 {
		return status.StatusCode
	}
	return 1
}

// SignalError is the cause of a context that a signal ended.
type SignalError struct{ Signal syscall.Signal }

func (SignalError) Error() string { return "" }

// WithSignals returns a context that the first SIGINT or SIGTERM cancels. The third
// ends the process.
func WithSignals(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	signals := make(chan os.Signal, 3)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	go func() {
		s, _ := (<-signals).(syscall.Signal)
		cancel(SignalError{s})
		<-signals
		<-signals
		fmt.Fprintln(os.Stderr, "\ngot 3 SIGTERM/SIGINTs, forcefully exiting")
		os.Exit(1)
	}()
	return ctx
}

// The exit statuses of `satl status`.
const (
	Broken  = 1
	Unknown = 2
)

// StatusError gives an error of `satl status` an exit status that scripts cannot mistake for a broken service.
func StatusError(err error) error {
	if ErrorText(err) == "" || errors.As(err, new(cli.StatusError)) {
		return err
	}
	return cli.StatusError{StatusCode: Unknown, Status: err.Error()}
}
