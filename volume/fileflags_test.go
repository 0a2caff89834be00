// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"os"
	"path/filepath"
	"testing"

	"satld/test/testutil"
)

// Flags that a container has set prevent neither a rollback nor a removal.
func TestFileFlags(t *testing.T) {
	s := open(t, t.TempDir())
	create(t, s, Spec{Name: "data"}, "")
	dir := filepath.Join(s.data("data"), "dir")
	try(t, os.Mkdir(dir, 0o755))
	write(t, "old", dir, "file")
	change := func() {
		write(t, "new", dir, "file")
		testutil.SetFileFlag(t, testutil.FileFlags()[0], s.data("data"), dir, filepath.Join(dir, "file"))
	}
	if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: "before"}, nil); err != nil {
		t.Fatal(err)
	}
	for _, prepared := range []bool{false, true} {
		change()
		release := func() {}
		if prepared {
			var err error
			release, err = s.PrepareRollback(t.Context(), "data", "before")
			try(t, err)
		}
		try(t, s.Rollback(t.Context(), "data", "before", false))
		release()
		if got := content(dir, "file"); got != "old" {
			t.Fatalf("after the rollback (prepared: %v) the file has %q", prepared, got)
		}
	}
	change()
	if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: "after"}, nil); err != nil {
		t.Fatal(err)
	}
	try(t, s.RemoveSnapshot(t.Context(), "data", "after"), s.Remove(t.Context(), "data"))
	if _, err := os.Lstat(s.path("data")); !os.IsNotExist(err) {
		t.Errorf("the volume's directory is left: %v", err)
	}
}
