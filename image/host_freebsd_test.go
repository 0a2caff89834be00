// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package image

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"golang.org/x/sys/unix"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
	"satld/internal/host/mounttable"
	"satld/test/jailtest"
)

// Tests on a real FreeBSD host, as root: scripts/freebsd-test runs them.

func sh(t testing.TB, argv ...string) string {
	t.Helper()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v: %s", strings.Join(argv, " "), err, out)
	}
	return strings.TrimSpace(string(out))
}

// mountOn mounts something for the duration of a test.
func mountOn(t testing.TB, point string, argv ...string) {
	t.Helper()
	if err := os.MkdirAll(point, 0o755); err != nil {
		t.Fatal(err)
	}
	sh(t, append(append([]string{"mount"}, argv...), point)...)
	t.Cleanup(func() { _ = unix.Unmount(point, unix.MNT_FORCE) })
}

// realDir returns a temporary directory by its real path, as it appears in
// mount tables.
func realDir(t testing.TB) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

// TestHostMountTable checks that `mount -p` agrees with getfsstat(2).
func TestHostMountTable(t *testing.T) {
	needRoot(t)
	dir := realDir(t)
	for _, name := range []string{"a b", "short", "with a long name of many characters", "tmpfs rw"} {
		mountOn(t, filepath.Join(dir, name), "-t", "tmpfs", "-o", "size=1m", "tmpfs")
		mountOn(t, filepath.Join(dir, "of "+name), "-t", "nullfs", filepath.Join(dir, name))
	}
	table, err := bsdsys.Host.Mounts(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	n, err := unix.Getfsstat(nil, unix.MNT_NOWAIT)
	if err != nil {
		t.Fatal(err)
	}
	all := make([]unix.Statfs_t, n)
	if n, err = unix.Getfsstat(all, unix.MNT_NOWAIT); err != nil {
		t.Fatal(err)
	}
	for _, fs := range all[:n] {
		want := mounttable.Mount{From: unix.ByteSliceToString(fs.Mntfromname[:]), On: unix.ByteSliceToString(fs.Mntonname[:]), Type: unix.ByteSliceToString(fs.Fstypename[:])}
		if !slices.Contains(table, want) {
			t.Errorf("%+v is missing from the table", want)
		}
	}
	t.Logf("%d mounts, %d readings of `mount -p`", n, len(table))
}

// TestHostClearMounts checks that mounts left in tmp by a crash are removed,
// whether in use or not.
func TestHostClearMounts(t *testing.T) {
	needRoot(t)
	dir := realDir(t)
	point := filepath.Join(dir, "chain")
	mountOn(t, point, "-t", "tmpfs", "-o", "size=1m", "tmpfs")
	mountOn(t, filepath.Join(point, "inner"), "-t", "tmpfs", "-o", "size=1m", "tmpfs")
	write(t, "x", point, "held")
	held, err := os.Open(filepath.Join(point, "held"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := mounttable.UnmountBelow(dir); err != nil {
		t.Fatal(err)
	}
	if left, err := mounttable.MountedBelow(dir); err != nil || len(left) > 0 {
		t.Errorf("mounts are left: %v %v", left, err)
	}
}

// zfsHost returns a dataset of a pool on a file, and the state directory at
// which it is mounted.
func zfsHost(t testing.TB) (dataset, state string) {
	t.Helper()
	needRoot(t)
	state = filepath.Join(realDir(t), "state")
	dataset = jailtest.Dataset(t, 256<<20)
	sh(t, "zfs", "set", "mountpoint="+state, dataset)
	return dataset, state
}

// TestHostZFS runs containers on clones, and checks what keeps a root busy.
func TestHostZFS(t *testing.T) {
	root, state := zfsHost(t)
	s := open(t, Config{StateDir: state}) // found by its mount
	if s.containers.maker.kind() != "zfs" {
		t.Fatalf("roots are of kind %s", s.containers.maker.kind())
	}
	img := load(t, s, twoLayers(t))
	one := mount(t, s, img.ID, "c1")
	checkRoot(t, one)
	checkMissing(t, mount(t, s, img.ID, "c2"), "new")
	write(t, string(noise(1<<20)), one, "new")
	sh(t, "zpool", "sync", strings.Split(root, "/")[0])
	if n, err := s.Usage(t.Context(), "c1"); err != nil || n < 1<<20 || n > 2<<20 {
		t.Errorf("usage %d %v, want about 1 MiB", n, err)
	}
	held, err := os.Open(filepath.Join(one, "new"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := s.Release(t.Context(), "c1"); !isBusy(err) {
		t.Errorf("release of a held root: %v, want it busy", err)
	}
	held.Close()
	inner := filepath.Join(one, "var")
	mountOn(t, inner, "-t", "tmpfs", "-o", "size=1m", "tmpfs")
	if err := s.Release(t.Context(), "c1"); !isBusy(err) || !strings.Contains(err.Error(), inner) {
		t.Errorf("release with a mount within: %v, want it busy and the mount named", err)
	}
	if err := unix.Unmount(inner, 0); err != nil {
		t.Fatal(err)
	}
	if err := s.Unmount(t.Context(), "c1"); err != nil {
		t.Fatal(err)
	}
	if n := len(content(t, mount(t, s, img.ID, "c1"), "new")); n != 1<<20 {
		t.Errorf("new has %d bytes after a new mount", n)
	}
	// The state after a backup, a crash while a layer was created, and a
	// reboot.
	sh(t, "zfs", "snapshot", "-r", root+"@backup")
	s.Close()
	sh(t, "zfs", "create", "-o", "canmount=noauto", "-o", "mountpoint=none", root+"/layers/"+strings.Repeat("ab", 32))
	sh(t, "zfs", "unmount", root+"/containers/c1")
	s = open(t, Config{StateDir: state, ZFSRoot: root})
	if n := len(content(t, mount(t, s, img.ID, "c1"), "new")); n != 1<<20 {
		t.Errorf("new has %d bytes after a restart", n)
	}
	if err := errors.Join(s.Release(t.Context(), "c1"), s.Release(t.Context(), "c2")); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Remove(t.Context(), "web:1", false); err != nil {
		t.Fatal(err)
	}
	left := sh(t, "zfs", "list", "-H", "-o", "name", "-t", "filesystem", "-r", root)
	if want := strings.Join([]string{root, root + "/containers", root + "/layers"}, "\n"); left != want {
		t.Errorf("datasets left:\n%s\nwant\n%s", left, want)
	}
	if _, err := Open(Config{StateDir: realDir(t), ZFSRoot: root}); err == nil {
		t.Error("the dataset was accepted for another state directory")
	}
	checkTidy(t, s)
}

// TestHostZFSMessages checks that this host prints the messages by which errors
// are distinguished.
func TestHostZFSMessages(t *testing.T) {
	root, _ := zfsHost(t)
	d := newDatasets(root, "/none", command.Run)
	ctx := context.Background()
	if _, ok, err := d.One(ctx, root+"/none"); ok || err != nil {
		t.Errorf("a missing dataset: found %v, %v", ok, err)
	}
	if all, err := d.Below(ctx, root+"/none"); len(all) > 0 || err != nil {
		t.Errorf("below a missing dataset: %v %v", all, err)
	}
	if err := d.destroy(ctx, d.container("none")); err != nil {
		t.Errorf("destroying a missing dataset: %v", err)
	}
	if err := d.Prepare(ctx); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(d.create(ctx, d.layer("a"), "", "none"), d.snapshot(ctx, d.layer("a"))); err != nil {
		t.Fatal(err)
	}
	sh(t, "zfs", "hold", "satl", d.layer("a")+"@final")
	if err := d.destroy(ctx, d.layer("a")); !isBusy(err) {
		t.Errorf("destroying a held dataset: %v, want it busy", err)
	}
	sh(t, "zfs", "release", "satl", d.layer("a")+"@final")
	if err := d.destroy(ctx, d.layer("a")); err != nil {
		t.Errorf("after the hold: %v", err)
	}
}

// TestHostCopies runs a container on a host without a dataset.
func TestHostCopies(t *testing.T) {
	s := open(t, Config{StateDir: realDir(t), ZFSRoot: "off"})
	img := load(t, s, saved(t, "web:1", v1.Config{}, baseLayer(t), topLayer(t)))
	root := mount(t, s, img.ID, "c")
	checkRoot(t, root)
	mountOn(t, filepath.Join(root, "dev"), "-t", "devfs", "devfs")
	if err := s.Release(t.Context(), "c"); !isBusy(err) {
		t.Errorf("release with a devfs within: %v, want it busy", err)
	}
	if err := unix.Unmount(filepath.Join(root, "dev"), 0); err != nil {
		t.Fatal(err)
	}
	if err := s.Release(t.Context(), "c"); err != nil {
		t.Error(err)
	}
	checkTidy(t, s)
}

// TestHostMountsOfAKilledBuild checks that a start unmounts roots that BuildKit has mounted a second time.
func TestHostMountsOfAKilledBuild(t *testing.T) {
	needRoot(t)
	t.Setenv("TMPDIR", realDir(t))
	b := open(t, Config{Copy: true}).BuildRoots()
	if err := b.Create("a", nil); err != nil {
		t.Fatal(err)
	}
	root, _, err := b.Mount(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	again := filepath.Join(os.TempDir(), copyPrefix+"1")
	mountOn(t, again, "-t", "nullfs", "-o", "ro", root)
	b.set("a", buildRoot{Kind: b.records["a"].Kind}) // as the next daemon reads it
	if err := b.Sweep(t.Context(), nil); err != nil {
		t.Error(err)
	}
	checkMissing(t, again)
	checkMissing(t, b.path("a"))
}
