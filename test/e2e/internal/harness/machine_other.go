// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package harness

// onMachine runs the tests, which are skipped on this system.
func onMachine(tests func() int) int { return tests() }

func outside() []string { return nil }
