// SPDX-License-Identifier: BSD-2-Clause

package priority

// Raise does nothing on Linux.
func Raise() error { return nil }

// Lower does nothing on Linux.
func Lower(int) error { return nil }

// Lowered returns argv on Linux.
func Lowered(argv []string) []string { return argv }
