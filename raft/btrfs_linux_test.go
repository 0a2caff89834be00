// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"satld/test/testutil"
)

// The store can be opened on a full btrfs, whose files otherwise need new space for each change.
func TestOpenOnFullBtrfs(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: mounting requires root")
	}
	image, disk := filepath.Join(t.TempDir(), "disk"), t.TempDir()
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 256<<20); err != nil {
		t.Fatal(err)
	}
	for _, argv := range [][]string{{"mkfs.btrfs", "--quiet", image}, {"mount", "-o", "loop", image, disk}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Skipf("SKIPPED: %s: %v %s", argv[0], err, out)
		}
	}
	t.Cleanup(func() {
		if err := unix.Unmount(disk, 0); err != nil {
			t.Errorf("unmount %s: %v", disk, err)
		}
	})
	m := solo(t, Config{Dir: filepath.Join(disk, "raft")})
	fill(t, m, 20)
	m.stop()
	ballast := fillUp(t, disk)
	for range 3 {
		db, err := openDB(dbPath(m.cfg.Dir))
		if err != nil {
			t.Fatal(err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	}
	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	m = solo(t, Config{Dir: m.cfg.Dir})
	eventually(t, 5*time.Second, "the node leads", m.Leads)
	if n := len(names(m.Store())); n != 20 {
		t.Errorf("%d services after a restart, 20 were acknowledged", n)
	}
	m.stop()
}
