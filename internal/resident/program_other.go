// SPDX-License-Identifier: BSD-2-Clause

//go:build !linux

package resident

// releaseProgram does nothing: on FreeBSD, madvise(2) leaves the pages mapped.
func releaseProgram() error { return nil }
