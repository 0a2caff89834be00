// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package fakefreebsd

import (
	"fmt"
	"os"
	"testing"
)

// useHost returns the name of a pool, which it creates if needPool is set.
func useHost(t *testing.T, needPool bool) (pool string) {
	t.Helper()
	if runLine(t, "sysctl -n kern.racct.enable") != "1" {
		t.Skip("SKIPPED: kern.racct.enable is not 1")
	}
	if !needPool {
		return ""
	}
	if out := runLine(t, "kldload -n zfs >/dev/null"); out != "" {
		t.Skipf("SKIPPED: zfs.ko cannot be loaded: %s", out)
	}
	pool, disk := fmt.Sprintf("satltest%d", os.Getpid()), t.TempDir()+"/disk"
	if out := runLine(t, fmt.Sprintf("truncate -s 128m %s && zpool create -m none %s %[1]s", disk, pool)); out != "" {
		t.Fatal(out)
	}
	t.Cleanup(func() {
		if out := runLine(t, "zpool destroy -f "+pool); out != "" {
			t.Error(out)
		}
	})
	return pool
}
