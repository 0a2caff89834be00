// SPDX-License-Identifier: BSD-2-Clause

//go:build !freebsd

package priority

import (
	"context"
	"os"
)

// Raise does nothing here.
func Raise() error { return nil }

// Lower does nothing here.
func Lower(int) error { return nil }

// Tool does nothing here.
func Tool(context.Context, *os.Process) (ended func()) { return func() {} }

// Lowered returns argv here.
func Lowered(argv []string) []string { return argv }

func yield() {}
