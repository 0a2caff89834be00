// SPDX-License-Identifier: BSD-2-Clause

package mirror

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

const errNoXattr = unix.ENODATA

// disk mounts a file system in memory, where a sync takes no time.
func disk(t *testing.T) string {
	t.Helper()
	memory, err := os.MkdirTemp("/dev/shm", "satl-mirror-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { os.RemoveAll(memory) })
	image, dir := filepath.Join(memory, "disk"), t.TempDir()
	if err := os.WriteFile(image, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(image, 128<<20); err != nil {
		t.Fatal(err)
	}
	for _, argv := range [][]string{{"mkfs.ext4", "-q", "-F", image}, {"mount", "-o", "loop", image, dir}} {
		if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
			t.Logf("%q: %v %s: using the disk, which is slower", argv, err, out)
			return dir
		}
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, unix.MNT_DETACH); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

func reserves(*testing.T, string) bool { return true }
