// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"testing"

	"golang.org/x/sys/unix"
)

const errNoXattr = unix.ENOATTR

func disk(t *testing.T) string { return t.TempDir() }

// reserves reports whether zeros take space in a directory. ZFS compresses them, and counts blocks late.
func reserves(t *testing.T, dir string) bool {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		t.Fatal(err)
	}
	return unix.ByteSliceToString(st.Fstypename[:]) != "zfs"
}
