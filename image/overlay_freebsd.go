// SPDX-License-Identifier: BSD-2-Clause

package image

import (
	"log/slog"

	"golang.org/x/sys/unix"
)

// newOverlay returns full copies: FreeBSD has no suitable file system.
func newOverlay(string, *slog.Logger) rootMaker { return copier{} }

// makerOfKind returns the rootMaker for existing roots of a kind, or nil.
func makerOfKind(kind string, _ *slog.Logger) rootMaker {
	if kind == (copier{}).kind() {
		return copier{}
	}
	return nil
}

// withoutSync returns m: only overlays wait for other files when they are unmounted.
func withoutSync(m rootMaker) rootMaker { return m }

// syncFS writes cached data to disk. FreeBSD cannot sync a single file system.
func syncFS(string) error { return unix.Sync() }

// protect does nothing: BuildKit does not write to what it reads.
func protect(string) error { return nil }
