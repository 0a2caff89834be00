// SPDX-License-Identifier: BSD-2-Clause

package testutil

import "golang.org/x/sys/unix"

// inJailMemory reports whether a file is known to be in a tmpfs, directly or through nullfs.
func inJailMemory(path string) bool {
	var stat unix.Statfs_t
	if unix.Statfs(path, &stat) != nil {
		return false
	}
	kind := unix.ByteSliceToString(stat.Fstypename[:])
	return kind == "tmpfs" || kind == "nullfs" && inJailMemory(unix.ByteSliceToString(stat.Mntfromname[:]))
}
