// SPDX-License-Identifier: BSD-2-Clause

//go:build !freebsd

package priority

import (
	"context"
	"log/slog"
	"os"
)

// Raise does nothing here.
func Raise() error { return nil }

// Govern does nothing here.
func Govern(context.Context, *slog.Logger) {}

// Restore does nothing here.
func Restore(int) error { return nil }

// Lower does nothing here.
func Lower(int) error { return nil }

// Tool does nothing here.
func Tool(context.Context, *os.Process) (ended func()) { return func() {} }

// Lowered returns argv here.
func Lowered(argv []string) []string { return argv }

func yield() {}
