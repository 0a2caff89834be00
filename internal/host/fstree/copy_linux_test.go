// SPDX-License-Identifier: BSD-2-Clause

package fstree

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"satld/test/testutil"

	"golang.org/x/sys/unix"
)

// A copy has the owners, modes, links, devices and attributes of the original. Names that mean
// something in a layer are ordinary here.
func TestCopyTree(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: changing owners requires root")
	}
	from, to := t.TempDir(), t.TempDir()
	write(t, "text", from, "file")
	write(t, "text", from, ".wh.other")
	write(t, "text", to, "other")
	for _, err := range []error{
		os.Mkdir(filepath.Join(from, "sub"), 0o700), os.Chown(filepath.Join(from, "sub"), 5, 6), os.Chmod(from, os.ModeSetgid|0o750), os.Chown(from, 7, 8),
		os.Link(filepath.Join(from, "file"), filepath.Join(from, "sub", "hard")), os.Symlink("/file", filepath.Join(from, "link")),
		unix.Mkfifo(filepath.Join(from, "fifo"), 0o600), os.Chmod(filepath.Join(from, "file"), os.ModeSetuid|0o755),
		unix.Setxattr(filepath.Join(from, "file"), "trusted.note", []byte("x"), 0), unix.Setxattr(to, "trusted.old", []byte("x"), 0),
		os.Truncate(filepath.Join(from, "file"), 64<<20),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := os.Open(to)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if err := Copy(t.Context(), from, dir); err != nil {
		t.Fatal(err)
	}
	var inode uint64
	for _, name := range []string{".", "file", ".wh.other", "sub", "sub/hard", "link", "fifo"} {
		var want, got unix.Stat_t
		if err := unix.Lstat(filepath.Join(from, name), &want); err != nil {
			t.Fatal(err)
		}
		if err := unix.Lstat(filepath.Join(to, name), &got); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if got.Mode != want.Mode || got.Uid != want.Uid || got.Gid != want.Gid || got.Nlink != want.Nlink || got.Size != want.Size || got.Mtim != want.Mtim {
			t.Errorf("%s: mode %o, owner %d:%d, %d links, size %d, time %v; want %o, %d:%d, %d, %d, %v", name,
				got.Mode, got.Uid, got.Gid, got.Nlink, got.Size, got.Mtim, want.Mode, want.Uid, want.Gid, want.Nlink, want.Size, want.Mtim)
		}
		switch name {
		case "file":
			inode = got.Ino
			if got.Blocks > 100 {
				t.Errorf("a hole takes %d blocks", got.Blocks)
			}
		case "sub/hard":
			if got.Ino != inode {
				t.Error("a hard link became a file of its own")
			}
		}
	}
	value := make([]byte, 9)
	if n, err := unix.Getxattr(filepath.Join(to, "file"), "trusted.note", value); err != nil || string(value[:n]) != "x" {
		t.Errorf("extended attribute: %q, %v", value[:max(n, 0)], err)
	}
	if _, err := unix.Getxattr(to, "trusted.old", value); !errors.Is(err, unix.ENODATA) {
		t.Errorf("an attribute that the original does not have: %v", err)
	}
	if content(t, to, "other") != "text" {
		t.Error("a file was taken for a whiteout")
	}
}

// A container that replaces a directory by a link to the host's files gets nothing of them into a copy,
// and a copy over its directory does not change them.
func TestCopyFilesRace(t *testing.T) {
	if !testutil.Privileged() {
		t.Skip("SKIPPED: changing owners requires root")
	}
	tmp := t.TempDir()
	outside, race, link, static := filepath.Join(tmp, "outside"), filepath.Join(tmp, "tree/race"), filepath.Join(tmp, "tree/link"), filepath.Join(tmp, "static")
	for _, dir := range []string{outside, race, static, filepath.Join(static, "race")} {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write(t, "secret", outside, "f")
	write(t, "public", race, "f")
	write(t, "copy", static, "race/f")
	if err := errors.Join(os.Chmod(filepath.Join(outside, "f"), 0o600), os.Chmod(filepath.Join(static, "race/f"), 0o4755), os.Symlink(outside, link)); err != nil {
		t.Fatal(err)
	}
	tree, err := os.Open(filepath.Join(tmp, "tree"))
	if err != nil {
		t.Fatal(err)
	}
	defer tree.Close()
	defer keepSwapping(race, link)()
	names := []string{".", "race", "race/f"}
	noLinks := func(_ string, st *unix.Stat_t) (bool, error) {
		return st != nil && st.Mode&unix.S_IFMT != unix.S_IFLNK, nil
	}
	var read, written int
	for range 300 {
		to := t.TempDir()
		dir, err := os.Open(to)
		if err != nil {
			t.Fatal(err)
		}
		err = CopyFiles(t.Context(), tree, dir, names, noLinks)
		dir.Close()
		if err != nil {
			t.Fatal(err)
		}
		if data, err := os.ReadFile(filepath.Join(to, "race/f")); err == nil {
			read++
			if string(data) == "secret" {
				t.Fatal("a copy has a file of the host")
			}
		}
		if Copy(t.Context(), static, tree) == nil {
			written++
		}
		if st, err := os.Stat(filepath.Join(outside, "f")); err != nil || st.Mode() != 0o600 || content(t, outside, "f") != "secret" {
			t.Fatalf("a copy changed a file of the host: %v, %v", st, err)
		}
	}
	if read == 0 || written == 0 {
		t.Errorf("the race was never won: %d files read, %d written", read, written)
	}
}

// A file of an earlier round of a live copy may be a directory when it is copied again.
func TestCopyFilesReplacesLinkByDirectory(t *testing.T) {
	from, to, outside := t.TempDir(), t.TempDir(), t.TempDir()
	source, fromErr := os.Open(filepath.Clean(from))
	target, toErr := os.Open(filepath.Clean(to))
	if err := errors.Join(fromErr, toErr, os.Symlink(outside, to+"/a"), os.MkdirAll(from+"/a/b", 0o700)); err != nil {
		t.Fatal(err)
	}
	defer source.Close()
	defer target.Close()
	if err := CopyFiles(t.Context(), source, target, []string{"a", "a/b"}, func(string, *unix.Stat_t) (bool, error) { return true, nil }); err != nil {
		t.Fatal(err)
	}
	if info, err := os.Lstat(to + "/a"); err != nil || !info.IsDir() {
		t.Errorf("the copy is %v, %v", info, err)
	}
	checkMissing(t, outside+"/b")
}
