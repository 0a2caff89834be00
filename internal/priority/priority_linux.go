// SPDX-License-Identifier: BSD-2-Clause

package priority

import "os"

// Raise does nothing on Linux.
func Raise() error { return nil }

// Lower does nothing on Linux.
func Lower(int) error { return nil }

// Tool does nothing on Linux.
func Tool(*os.Process) (ended func()) { return func() {} }

// Lowered returns argv on Linux.
func Lowered(argv []string) []string { return argv }
