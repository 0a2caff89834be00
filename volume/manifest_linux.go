// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"os"

	"golang.org/x/sys/unix"

	"satld/internal/host/atomicfile"
)

// flushMapped makes sure that later writes to mapped files change their ctime. Linux sets it when a
// program first writes to a clean page, so dirty pages must be written to the disk first. tmpfs never
// sets it: there the result is not certain.
func flushMapped(dir *os.File, frozen bool) (certain bool, err error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(dir.Fd()), &fs); err != nil || fs.Type == unix.TMPFS_MAGIC {
		return false, err
	}
	if frozen { // the ctime is already that of the last write
		return true, nil
	}
	return true, atomicfile.SyncTree(dir.Name())
}

// flushFile does nothing: flushMapped was enough.
func flushFile(*os.File, string, *unix.Stat_t) error { return nil }
