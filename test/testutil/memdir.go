// SPDX-License-Identifier: BSD-2-Clause

package testutil

import (
	"cmp"
	"os"
	"testing"
)

// MemDir returns a directory in memory if the host has one, for tests that write much but do not
// test the disk. On a busy disk, a manager that syncs its writes loses the leadership.
func MemDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp(cmp.Or(os.Getenv("SATL_TEST_MEMORY"), "/dev/shm"), "satl-test-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	return dir
}
