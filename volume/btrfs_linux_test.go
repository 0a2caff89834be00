// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/host/command"

	"satld/test/testutil"
)

func needDisks(t testing.TB, mkfs string) {
	t.Helper()
	if !testutil.Privileged() {
		t.Skip("SKIPPED: mounting requires root")
	}
	if _, err := exec.LookPath(mkfs); err != nil {
		t.Skipf("SKIPPED: %v (scripts/debian-setup installs it)", err)
	}
}

// loopDisk formats a file with mkfs and mounts it.
func loopDisk(t testing.TB, size int64, options string, mkfs ...string) string {
	t.Helper()
	needDisks(t, mkfs[0])
	image := filepath.Join(t.TempDir(), "disk")
	for _, err := range []error{os.WriteFile(image, nil, 0o600), os.Truncate(image, size)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	tool(t, append(mkfs, image)...)
	return loopMount(t, image, options)
}

func loopMount(t testing.TB, image, options string) string {
	t.Helper()
	dir := t.TempDir()
	if _, err := command.Run(t.Context(), command.Command{Argv: []string{"mount", "-o", "loop" + options, image, dir}, Timeout: mountTimeout}); err != nil {
		t.Skipf("SKIPPED: this kernel cannot mount that: %v", err)
	}
	t.Cleanup(func() {
		if err := unix.Unmount(dir, 0); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	})
	return dir
}

// tool runs a command as an administrator or a container would.
func tool(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := command.Run(t.Context(), command.Command{Argv: argv, Timeout: mountTimeout})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func btrfsDisk(t testing.TB) string {
	return loopDisk(t, 256<<20, "", "mkfs.btrfs", "--quiet")
}

func TestBtrfsConformance(t *testing.T) {
	c := conformance{dir: btrfsDisk(t), open: newBtrfs, beside: []string{btrfsSnapshots}}
	c.test(t)
}

// A snapshot of the state directory has none of the volumes' data. Containers must not start with what it
// has instead.
func TestBtrfsStateFromSnapshot(t *testing.T) {
	disk := btrfsDisk(t)
	state, old := filepath.Join(disk, "state"), filepath.Join(disk, "old")
	tool(t, "btrfs", "subvolume", "create", state)
	s := open(t, state)
	for _, name := range []string{"data", "lost"} {
		write(t, "kept", create(t, s, Spec{Name: name}, "").Path, "file")
	}
	tool(t, "btrfs", "subvolume", "snapshot", state, filepath.Join(disk, "snapshot"))
	try(t, os.Rename(state, old), os.Rename(filepath.Join(disk, "snapshot"), state))

	s = open(t, state)
	_, mountErr := s.Mount(t.Context(), "data", "c1")
	sender, err := s.Send(t.Context(), "data", "move1", []string{formatFiles})
	try(t, err)
	_, sendErr := sender.Pass(t.Context(), 0, io.Discard)
	try(t, s.Finish(t.Context(), "move1", false))
	for call, err := range map[string]error{"check": s.Check(t.Context(), "data"), "mount": mountErr, "move": sendErr} {
		if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "rmdir "+s.data("data")) {
			t.Errorf("%s: %v", call, err)
		}
	}
	try(t, s.Remove(t.Context(), "lost"))
	tool(t, "rmdir", s.data("data"))
	tool(t, "mv", filepath.Join(old, "volumes/data/_data"), s.data("data"))
	if _, err := s.Mount(t.Context(), "data", "c1"); err != nil || content(s.data("data"), "file") != "kept" {
		t.Errorf("with the original: %v", err)
	}
}

// On btrfs, new volumes are subvolumes, and older directories stay what they are.
func TestBtrfsVolume(t *testing.T) {
	disk := btrfsDisk(t)
	s := open(t, disk)
	s.kind = kindDirectory
	old := create(t, s, Spec{Name: "old"}, "")
	write(t, "kept", old.Path, "file")
	s = open(t, disk)
	v := create(t, s, Spec{Name: "data", Options: map[string]string{"compression": "zstd", "owner": "999:998", "mode": "2770"}}, "")
	st, err := os.Stat(v.Path)
	if err != nil || !isSubvolume(st) {
		t.Errorf("the data is not a subvolume: %v", err)
	}
	var raw unix.Stat_t
	if err := unix.Stat(v.Path, &raw); err != nil || raw.Uid != 999 || raw.Gid != 998 || raw.Mode&0o7777 != 0o2770 {
		t.Errorf("owner %d:%d, mode %o, %v", raw.Uid, raw.Gid, raw.Mode, err)
	}
	if out := tool(t, "btrfs", "property", "get", v.Path, "compression"); !strings.Contains(out, "zstd") {
		t.Errorf("compression: %q", out)
	}
	write(t, "new", v.Path, "file")
	try(t, os.Remove(filepath.Join(s.path("data"), recordName)), os.Remove(filepath.Join(s.path("old"), recordName)))

	s = open(t, disk) // the records are lost, but not what the data is
	if got := s.get("data").Storage + " " + s.get("old").Storage; got != "btrfs directory" {
		t.Errorf("storages %s", got)
	}
	if content(old.Path, "file") != "kept" || content(v.Path, "file") != "new" {
		t.Error("data is lost")
	}
	try(t, s.Remove(t.Context(), "data"), s.Remove(t.Context(), "old"))
	if left := names(t, s.Dir()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// Containers can create subvolumes in a volume, even read-only ones. What is mounted in a volume
// prevents its removal.
func TestBtrfsNested(t *testing.T) {
	s := open(t, btrfsDisk(t))
	v := create(t, s, Spec{Name: "data"}, "")
	write(t, "one", v.Path, "file")
	store := s.storage(s.get("data"))
	try(t, store.snapshot(t.Context(), v.Path, "first", nil))
	inner := filepath.Join(v.Path, "dir", "inner")
	try(t, os.Mkdir(filepath.Dir(inner), 0o755))
	tool(t, "btrfs", "subvolume", "create", inner)
	write(t, "two", inner, "file")
	tool(t, "btrfs", "subvolume", "snapshot", "-r", inner, filepath.Join(inner, "a\nID 5 gen 1"))
	if err := store.snapshot(t.Context(), v.Path, "second", nil); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("snapshot without a part of the data: %v", err)
	}

	mounted := filepath.Join(v.Path, "mounted")
	try(t, os.Mkdir(mounted, 0o755), unix.Mount("tmpfs", mounted, "tmpfs", 0, ""))
	errs := map[string]error{"removal": s.Remove(t.Context(), "data"), "rollback": store.rollback(t.Context(), v.Path, "first", nil, false)}
	try(t, unix.Unmount(mounted, 0))
	for call, err := range errs {
		if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), mounted) {
			t.Errorf("%s with a mount: %v", call, err)
		}
	}
	if list, err := store.snapshots(t.Context(), v.Path); err != nil || !slices.Equal(list, []string{"first"}) || content(inner, "file") != "two" {
		t.Errorf("a refused removal has deleted data: snapshots %q, %v", list, err)
	}
	try(t, s.Remove(t.Context(), "data"))
	if left := names(t, s.Dir()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// Data that was deleted, and restored as a plain directory, can be used, rolled back and removed.
func TestBtrfsRestoredAsDirectory(t *testing.T) {
	s := open(t, btrfsDisk(t))
	v := create(t, s, Spec{Name: "data"}, "")
	write(t, "one", v.Path, "file")
	if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: "one"}, nil); err != nil {
		t.Fatal(err)
	}
	restore := func() {
		tool(t, "btrfs", "subvolume", "delete", v.Path)
		try(t, os.MkdirAll(filepath.Join(v.Path, "dir"), 0o755))
		write(t, "two", v.Path, "dir", "file")
		tool(t, "btrfs", "subvolume", "create", filepath.Join(v.Path, "dir", "inner"))
		if _, err := s.Mount(t.Context(), "data", "c1"); err != nil {
			t.Error(err)
		}
		_, err := s.Unmount(t.Context(), "data", "c1")
		try(t, err)
		s.Release("data", "c1")
	}
	restore()
	if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: "two"}, nil); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "btrfs subvolume create "+v.Path) {
		t.Errorf("snapshot of a directory: %v", err)
	}
	try(t, s.Rollback(t.Context(), "data", "one", false))
	if got := names(t, v.Path); content(v.Path, "file") != "one" || len(got) != 1 {
		t.Errorf("after the rollback: %q", got)
	}
	restore()
	try(t, s.Remove(t.Context(), "data"))
	if left := names(t, s.Dir()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// A size also limits the data that a rollback or a clone has brought.
func TestBtrfsSize(t *testing.T) {
	s := open(t, btrfsDisk(t))
	for name, rollBack := range map[string]bool{"new": false, "rolled-back": true} {
		v := create(t, s, Spec{Name: name, Options: map[string]string{"size": "10M"}}, "")
		fill := func(file string, size int) error {
			return os.WriteFile(filepath.Join(v.Path, file), make([]byte, size), 0o600)
		}
		mount := func() {
			_, err := s.Mount(t.Context(), name, "c1")
			try(t, err)
		}
		mount()
		if store := s.storage(s.get(name)); rollBack {
			try(t, fill("file", 0), store.snapshot(t.Context(), v.Path, "first", nil), store.rollback(t.Context(), v.Path, "first", nil, false))
			mount()
		}
		try(t, fill("file", 5<<20))
		unix.Sync()
		if n, err := s.Usage(t.Context(), name); err != nil || n < 5<<20 || n > 6<<20 {
			t.Errorf("%s: usage %d, %v", name, n, err)
		}
		// This comes last: at its limit, btrfs may refuse even to truncate a file.
		if err := fill("more", 20<<20); !errors.Is(err, unix.EDQUOT) {
			t.Errorf("%s: wrote 20 MB to a volume of 10 MB: %v", name, err)
		}
	}
}

// What a rollback and a receive have done survives a power cut.
func TestBtrfsPowerCut(t *testing.T) {
	needDisks(t, "mkfs.btrfs")
	image := filepath.Join(t.TempDir(), "disk")
	t.Run("", func(t *testing.T) {
		try(t, os.WriteFile(image, nil, 0o600), os.Truncate(image, 256<<20))
		tool(t, "mkfs.btrfs", "--quiet", image)
		dir, store := loopMount(t, image, ""), btrfs{command.Run}
		db, moved := filepath.Join(dir, "db", dataName), filepath.Join(dir, "moved", dataName)
		try(t, os.Mkdir(filepath.Dir(db), 0o700), os.Mkdir(filepath.Dir(moved), 0o700), store.create(t.Context(), db))
		write(t, "old", db, "file")
		try(t, store.snapshot(t.Context(), db, "first", nil))
		write(t, "new", db, "file")
		var stream bytes.Buffer
		try(t, store.send(t.Context(), db, "first", "", &stream), store.receive(t.Context(), moved, &stream), store.rollback(t.Context(), db, "first", nil, false))
		tool(t, "cp", "--sparse=always", image, image+".cut") // the disk as it is at this moment
	})
	dir := loopMount(t, image+".cut", "")
	for _, v := range []string{"db", "moved"} {
		if got := content(dir, v, dataName, "file"); got != "old" {
			t.Errorf("%s has %q", v, got)
		}
	}
}

// BenchmarkVolume measures the life of a volume without data on each storage.
func BenchmarkVolume(b *testing.B) {
	for name, mkfs := range map[string][]string{
		"directory-ext4": {"mkfs.ext4", "-q", "-F"}, "directory-xfs": {"mkfs.xfs", "-q", "-f"}, "btrfs": {"mkfs.btrfs", "--quiet"},
	} {
		b.Run(name, func(b *testing.B) {
			s := open(b, loopDisk(b, 400<<20, "", mkfs...))
			var took [3]time.Duration
			for b.Loop() {
				for i, do := range []func() error{
					func() error { _, _, err := s.Create(b.Context(), Spec{Name: "data"}, ""); return err },
					func() error { _, err := s.Mount(b.Context(), "data", "c1"); return err },
					func() error {
						_, err := s.Unmount(b.Context(), "data", "c1")
						s.Release("data", "c1")
						return errors.Join(err, s.Remove(b.Context(), "data"))
					},
				} {
					begun := time.Now()
					if err := do(); err != nil {
						b.Fatal(err)
					}
					took[i] += time.Since(begun)
				}
			}
			for i, what := range []string{"ms-to-create", "ms-to-mount", "ms-to-remove"} {
				b.ReportMetric(took[i].Seconds()*1000/float64(b.N), what)
			}
		})
	}
}
