// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package jailtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// Dataset returns a dataset without a mount point in a new pool of size bytes, which is
// destroyed when the test ends. It skips the test if ZFS is not available.
func Dataset(t testing.TB, size int64) string {
	t.Helper()
	if _, err := Run("kldload", "-n", "zfs"); err != nil {
		t.Skipf("SKIPPED: zfs.ko cannot be loaded: %v", err)
	}
	disk, pool := filepath.Join(t.TempDir(), "disk"), fmt.Sprintf("satltest%d", os.Getpid())
	Must(t, errors.Join(os.WriteFile(disk, nil, 0o600), os.Truncate(disk, size)))
	_, err := Run("zpool", "create", "-m", "none", pool, disk)
	Must(t, err)
	t.Cleanup(func() { undo(t, "zpool destroy -f "+pool) })
	do(t, "zfs create "+pool+"/satl")
	return pool + "/satl"
}
