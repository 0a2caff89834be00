// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"satld/test/testutil"
)

// checkProtected fails the test unless a file has one of the flags that protect it.
func checkProtected(t *testing.T, path string) {
	t.Helper()
	file, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if flags, err := fileFlags(file); err != nil || flags&protectingFlags == 0 {
		t.Errorf("%s has lost its flags: %#x, %v", path, flags, err)
	}
}

func TestRemoveTreeClearsFlags(t *testing.T) {
	for _, flag := range testutil.FileFlags() {
		t.Run(flag, func(t *testing.T) {
			top := t.TempDir()
			in := func(name string) string { return filepath.Join(top, name) }
			if err := errors.Join(os.MkdirAll(in("tree/lib/empty"), 0o755), os.Mkdir(in("outside"), 0o755)); err != nil {
				t.Fatal(err)
			}
			for _, name := range []string{"tree/lib/libc", "tree/lib/plain", "target", "shared"} {
				write(t, name, in(name))
			}
			if err := errors.Join(
				os.Link(in("tree/lib/libc"), in("tree/libc")), os.Link(in("shared"), in("tree/shared")),
				os.Symlink(in("target"), in("tree/link")), os.Symlink(in("outside"), in("tree/lib/link")),
			); err != nil {
				t.Fatal(err)
			}
			kept := []string{in("target"), in("shared"), in("outside")}
			testutil.SetFileFlag(t, flag, append(kept, in("tree"), in("tree/lib"), in("tree/lib/empty"), in("tree/lib/libc"))...)
			if err := errors.Join(ClearFlags(in("tree/link")), ClearFlags(in("missing/file")), Remove(in("tree"))); err != nil {
				t.Fatal(err)
			}
			checkMissing(t, in("tree"))
			for _, path := range kept {
				checkProtected(t, path)
			}
		})
	}
}

// The directory may be one of the host, and the container relies on its flags.
func TestExtractRespectsFlags(t *testing.T) {
	top := t.TempDir()
	if err := os.Mkdir(filepath.Join(top, "dir"), 0o755); err != nil {
		t.Fatal(err)
	}
	write(t, "kept", top, "dir/file")
	testutil.SetFileFlag(t, testutil.FileFlags()[0], filepath.Join(top, "dir/file"))
	root, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	files, err := OpenFiles(root, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	for _, name := range []string{"dir", "dir/file"} {
		archive := tarOf(t, file{Name: name, Body: "new"})
		if err := files.Extract(t.Context(), bytes.NewReader(archive), "/", ExtractOptions{}); !errors.Is(err, fs.ErrPermission) {
			t.Errorf("replacing %s: %v", name, err)
		}
	}
	checkProtected(t, filepath.Join(top, "dir/file"))
}

func TestResetTimesClearsFlags(t *testing.T) {
	dir := t.TempDir()
	testutil.SetFileFlag(t, testutil.FileFlags()[0], dir)
	if err := ResetTimes(dir); err != nil {
		t.Fatal(err)
	}
	if st, err := os.Stat(dir); err != nil || st.ModTime().Unix() != 0 {
		t.Errorf("got %v, %v", st, err)
	}
}
