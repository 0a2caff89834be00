// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"testing"

	"golang.org/x/sys/unix"
)

// On FreeBSD, UFS and ZFS report different device numbers for the same file.
func TestDiffersByDevice(t *testing.T) {
	for _, c := range []struct {
		mode uint32
		want bool
	}{{unix.S_IFREG, false}, {unix.S_IFDIR, false}, {unix.S_IFLNK, false}, {unix.S_IFCHR, true}, {unix.S_IFBLK, true}} {
		var now, was unix.Stat_t
		now.Mode, now.Rdev, was.Mode = c.mode, 7, c.mode
		if got := differs(&now, &was); got != c.want {
			t.Errorf("mode %o with another device number differs: %v", c.mode, got)
		}
	}
}
