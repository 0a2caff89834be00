// SPDX-License-Identifier: BSD-2-Clause

//go:build !freebsd

package testutil

func inJailMemory(string) bool { return false }
