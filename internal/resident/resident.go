// SPDX-License-Identifier: BSD-2-Clause

// Package resident reduces the memory that a long-running process keeps from its start.
package resident

import (
	"log/slog"
	"runtime/debug"
)

// Trim releases the free memory of the heap and, on Linux, the pages of the program. The
// initialisers of its packages touch nearly all of those, and many are not needed again. They stay in the
// page cache for as long as the system has no better use for the memory, so getting one back is cheap.
//
// Call it once, when the process has started.
func Trim() {
	debug.FreeOSMemory()
	if err := releaseProgram(); err != nil {
		slog.Warn("cannot release the pages of the program", "err", err)
	}
}
