// SPDX-License-Identifier: BSD-2-Clause

// Package command keeps the import path of internal/host/command from release 9a80fcb.
//
// Deprecated: it gets no new names.
package command

import (
	"context"
	"errors"

	"satld/internal/host/command"
)

// Command is command.Command.
type Command = command.Command

// Error is command.Error.
type Error = command.Error

// Patience is command.AdaptiveTimeout.
type Patience = command.AdaptiveTimeout

// Runner is command.Runner.
type Runner = command.Runner

// Bound is command.DefaultTimeout.
const Bound = command.DefaultTimeout

// Calm is command.DecayAfter.
const Calm = command.DecayAfter

// Of is command.New.
func Of(argv ...string) Command { return command.New(argv...) }

// Run is command.Run.
func Run(ctx context.Context, c Command) (string, error) { return command.Run(ctx, c) }

// Says reports whether err is that of a command whose output contains text.
func Says(err error, text string) bool { return errors.Is(err, command.Message(text)) }
