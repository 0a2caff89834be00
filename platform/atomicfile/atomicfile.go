// SPDX-License-Identifier: BSD-2-Clause

// Package atomicfile keeps the import path of internal/host/atomicfile from release 9a80fcb.
//
// Deprecated: it gets no new names.
package atomicfile

import (
	"io/fs"

	"satld/internal/host/atomicfile"
)

// SyncDir is atomicfile.SyncDir.
func SyncDir(path string) error { return atomicfile.SyncDir(path) }

// Unfinished is atomicfile.TempName.
func Unfinished(path string) string { return atomicfile.TempName(path) }

// Write is atomicfile.Write.
func Write(path string, data []byte, mode fs.FileMode) error {
	return atomicfile.Write(path, data, mode)
}

// WriteDurably is atomicfile.WriteDurably.
func WriteDurably(path string, data []byte, mode fs.FileMode) error {
	return atomicfile.WriteDurably(path, data, mode)
}
