// SPDX-License-Identifier: BSD-2-Clause

package priority

// Raise does nothing on Linux.
func Raise() error { return nil }

// Reset does nothing on Linux.
func Reset(int) error { return nil }

// Normal returns argv on Linux.
func Normal(argv []string) []string { return argv }
