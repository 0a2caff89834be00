// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"os"
)

// Raise does nothing on Linux.
func Raise() error { return nil }

// Lower does nothing on Linux.
func Lower(int) error { return nil }

// Tool does nothing on Linux.
func Tool(context.Context, *os.Process) (ended func()) { return func() {} }

// Lowered returns argv on Linux.
func Lowered(argv []string) []string { return argv }
