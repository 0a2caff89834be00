// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRemoveTree(t *testing.T) {
	top := t.TempDir()
	outside := filepath.Join(top, "outside")
	dir := filepath.Join(top, "dir")
	for _, d := range []string{outside, filepath.Join(dir, "a/b/c"), filepath.Join(dir, "many")} {
		if err := os.MkdirAll(d, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write(t, "kept", outside, "kept")
	for i := range 3000 { // more entries than one read returns
		write(t, "", dir, "many", strings.Repeat("x", i%50)+string(rune('a'+i%26))+filepath.Base(t.Name())+strings.Repeat("y", i/50))
	}
	if err := os.Symlink(outside, filepath.Join(dir, "a/link")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if err := Remove(dir); err != nil {
			t.Fatal(err)
		}
	}
	checkMissing(t, dir)
	if content(t, outside, "kept") != "kept" {
		t.Error("a symbolic link was followed")
	}
	if err := Remove(filepath.Join(top, "none/at/all")); err != nil {
		t.Errorf("a path whose parent is missing: %v", err)
	}
}

func TestRemoveIn(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"a", "b", "kept"} {
		write(t, name, dir, name)
	}
	for _, name := range []string{"", ".", "..", "b/", "../x", "b/c"} {
		if RemoveIn(dir, "kept", name) == nil {
			t.Errorf("%q passes for the name of an entry", name)
		}
	}
	if err := RemoveIn(dir, "a", "missing", "b"); err != nil {
		t.Fatal(err)
	}
	checkMissing(t, filepath.Join(dir, "a"))
	checkMissing(t, filepath.Join(dir, "b"))
	if content(t, dir, "kept") != "kept" {
		t.Error("another entry was changed")
	}
}
