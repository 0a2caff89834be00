// SPDX-License-Identifier: BSD-2-Clause

package atomicfile

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// ways are the two functions, which differ only after a power failure.
var ways = map[string]func(path string, data []byte, mode fs.FileMode) error{"write": Write, "write durably": WriteDurably}

func read(t *testing.T, path string) string {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func put(t *testing.T, path, data string, mode fs.FileMode) {
	t.Helper()
	if err := os.WriteFile(path, []byte(data), mode); err != nil {
		t.Fatal(err)
	}
}

// holds fails the test unless dir has exactly these entries, in order.
func holds(t *testing.T, dir string, names ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if len(got) != len(names) {
		t.Fatalf("%s holds %q, not %q", dir, got, names)
	}
	for i := range got {
		if got[i] != names[i] {
			t.Fatalf("%s holds %q, not %q", dir, got, names)
		}
	}
}

func TestReplace(t *testing.T) {
	for name, write := range ways {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path, kept := filepath.Join(dir, "f"), filepath.Join(dir, "kept")
			if err := write(path, []byte("the first content"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Link(path, kept); err != nil {
				t.Fatal(err)
			}
			reader, err := os.Open(path)
			if err != nil {
				t.Fatal(err)
			}
			defer reader.Close()
			if err := write(path, []byte("next"), 0o600); err != nil {
				t.Fatal(err)
			}
			if got := read(t, path); got != "next" {
				t.Errorf("it holds %q", got)
			}
			var old bytes.Buffer
			if _, err := old.ReadFrom(reader); err != nil || old.String() != "the first content" {
				t.Errorf("a reader that had it open reads %q, %v", old.String(), err)
			}
			if got := read(t, kept); got != "the first content" {
				t.Errorf("its second name has %q", got)
			}
			if err := write(path, nil, 0o600); err != nil {
				t.Fatal(err)
			}
			if got := read(t, path); got != "" {
				t.Errorf("after writing nothing it holds %q", got)
			}
			holds(t, dir, "f", "kept")
		})
	}
}

// The file gets the given mode, whatever the umask and the mode of the old file.
func TestMode(t *testing.T) {
	defer unix.Umask(unix.Umask(0o077))
	path := filepath.Join(t.TempDir(), "f")
	for _, mode := range []fs.FileMode{0o644, 0o600, 0o640, 0o755, 0o400, 0o600} {
		if err := Write(path, []byte("x"), mode); err != nil {
			t.Fatal(err)
		}
		st, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if st.Mode() != mode {
			t.Errorf("mode %v, not %v", st.Mode(), mode)
		}
	}
}

// A symbolic link is replaced, and its target does not change.
func TestReplaceLink(t *testing.T) {
	dir := t.TempDir()
	path, target := filepath.Join(dir, "f"), filepath.Join(dir, "target")
	put(t, target, "kept", 0o600)
	if err := os.Symlink(target, path); err != nil {
		t.Fatal(err)
	}
	if err := Write(path, []byte("own"), 0o600); err != nil {
		t.Fatal(err)
	}
	if st, err := os.Lstat(path); err != nil || !st.Mode().IsRegular() || read(t, path) != "own" || read(t, target) != "kept" {
		t.Errorf("link %v, error %v, content %q, content of its target %q", st, err, read(t, path), read(t, target))
	}
}

// The next writer reuses the temporary file of a killed one, and nothing of its content
// remains.
func TestUnfinishedWrite(t *testing.T) {
	for name, write := range ways {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			path := filepath.Join(dir, "f")
			put(t, TempName(path), "half of something that was long", 0o666)
			if err := write(path, []byte("whole"), 0o600); err != nil {
				t.Fatal(err)
			}
			if st, err := os.Stat(path); err != nil || st.Mode() != 0o600 || read(t, path) != "whole" {
				t.Errorf("file %v, error %v, content %q", st, err, read(t, path))
			}
			holds(t, dir, "f")
		})
	}
}

// An error names the file, which does not change, and leaves no temporary file.
func TestErrorsLeaveNothing(t *testing.T) {
	for name, write := range ways {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			t.Run("no directory", func(t *testing.T) {
				err := write(filepath.Join(dir, "none", "f"), []byte("x"), 0o600)
				if !errors.Is(err, fs.ErrNotExist) || !bytes.Contains([]byte(err.Error()), []byte(filepath.Join("none", "f"))) {
					t.Errorf("error %v", err)
				}
				holds(t, dir)
			})
			t.Run("a directory at the path", func(t *testing.T) {
				path := filepath.Join(dir, "d")
				if err := os.Mkdir(path, 0o700); err != nil {
					t.Fatal(err)
				}
				if err := write(path, []byte("x"), 0o600); !errors.Is(err, unix.EEXIST) && !errors.Is(err, unix.EISDIR) {
					t.Errorf("error %v", err)
				}
				holds(t, dir, "d")
			})
			t.Run("a link beside the path", func(t *testing.T) {
				path, target := filepath.Join(dir, "f"), filepath.Join(dir, "target")
				put(t, target, "kept", 0o600)
				if err := os.Symlink(target, TempName(path)); err != nil {
					t.Fatal(err)
				}
				// FreeBSD returns EMLINK for a symbolic link with O_NOFOLLOW (open(2)).
				if err := write(path, []byte("x"), 0o600); !errors.Is(err, unix.ELOOP) && !errors.Is(err, unix.EMLINK) {
					t.Errorf("error %v", err)
				}
				if got := read(t, target); got != "kept" {
					t.Errorf("the link's target has %q", got)
				}
				holds(t, dir, "d", "f.new", "target")
			})
		})
	}
}

// The second name keeps the old content when the file is replaced, and is itself replaced only
// if there is a new file.
func TestLinkOld(t *testing.T) {
	dir := t.TempDir()
	path, old := filepath.Join(dir, "f"), filepath.Join(dir, "f.old")
	put(t, TempName(old), "left by a crash", 0o600)
	for i, want := range []string{"", "first", "second"} {
		if err := LinkOld(path, old); err != nil {
			t.Fatal(err)
		}
		if i > 0 && read(t, old) != want {
			t.Errorf("kept %q, not %q", read(t, old), want)
		}
		if err := Write(path, []byte([]string{"first", "second", "third"}[i]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Remove(path), LinkOld(path, old)); err != nil || read(t, old) != "second" {
		t.Errorf("%v, kept %q", err, read(t, old))
	}
	holds(t, dir, "f.old")
}
