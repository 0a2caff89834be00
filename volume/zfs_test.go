// SPDX-License-Identifier: BSD-2-Clause

//go:build linux || freebsdhost

package volume

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"satld/internal/host/command"
	"satld/internal/host/zfs"
	"satld/test/testutil"
)

// These tests run on a simulated FreeBSD host and on a real one.

func TestZFSConformance(t *testing.T) {
	testutil.Slow(t, "runs over 1000 commands")
	root, dir := newPool(t)
	c := conformance{dir: dir, losesNewer: true, open: func(run command.Runner) storage {
		return newDatasets(root, dir, func(ctx context.Context, c command.Command) (string, error) {
			if c.Argv[1] == "send" { // may run in a goroutine, where it cannot be killed
				return command.Run(ctx, c)
			}
			return run(ctx, c)
		})
	}}
	c.test(t)
}

// openOnZFS opens a store whose volumes are datasets below root.
func openOnZFS(t *testing.T) (s *Store, root string) {
	t.Helper()
	root, dir := newPool(t)
	return openAgain(t, dir, root), root
}

func openAgain(t *testing.T, dir, root string) *Store {
	t.Helper()
	s, err := Open(Config{StateDir: dir, ZFSRoot: root})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// volumeSets returns the names of the datasets of volumes and of their snapshots.
func volumeSets(t *testing.T, root string) (list []string) {
	t.Helper()
	root += "/volumes"
	for name := range strings.FieldsSeq(tool(t, "zfs", "list", "-H", "-p", "-t", "filesystem,snapshot", "-o", "name", "-r", root)) {
		if name != root {
			list = append(list, strings.TrimPrefix(name, root+"/"))
		}
	}
	return list
}

// TestZFSVolume checks that new volumes are datasets with the properties of their options, and that
// older directories stay what they are.
func TestZFSVolume(t *testing.T) {
	s, root := openOnZFS(t)
	s.kind = kindDirectory
	old := create(t, s, Spec{Name: "old"}, "")
	write(t, "kept", old.Path, "file")
	s = openAgain(t, filepath.Dir(s.dir), root)
	options := map[string]string{"size": "1m", "compression": "zstd-3", "recordsize": "8K", "owner": "999:998", "mode": "0700"}
	v := create(t, s, Spec{Name: "data", Options: options}, "")
	if got := tool(t, "zfs", "list", "-H", "-p", "-o", "refquota,compression,recordsize", root+"/volumes/data"); got != "1048576\tzstd-3\t8192\n" {
		t.Errorf("properties %q", got)
	}
	var st unix.Stat_t
	if err := unix.Stat(v.Path, &st); err != nil || st.Uid != 999 || st.Gid != 998 || st.Mode&0o7777 != 0o700 {
		t.Errorf("owner %d:%d, mode %o, %v", st.Uid, st.Gid, st.Mode, err)
	}
	large := make([]byte, 8<<20)
	_, _ = rand.Read(large) // never fails
	f, err := os.Create(filepath.Join(v.Path, "large"))
	try(t, err)
	for i := 0; i < 16 && err == nil; i++ { // ZFS checks the quota only against what it has written out
		_, err = f.Write(large)
	}
	f.Close()
	if !errors.Is(err, unix.ENOSPC) && !errors.Is(err, unix.EDQUOT) {
		t.Errorf("writing more than the size: %v", err)
	}
	try(t, os.Remove(filepath.Join(v.Path, "large")))
	write(t, "new", v.Path, "file")
	if n, err := s.Usage(t.Context(), "data"); err != nil || n < 3 {
		t.Errorf("usage %d, %v", n, err)
	}
	for _, size := range []string{"2M", "0"} {
		if _, err := s.UpdateOptions(t.Context(), "data", map[string]string{"size": size, "recordsize": "16K"}); err != nil {
			t.Errorf("size %s: %v", size, err)
		}
	}
	if got := tool(t, "zfs", "list", "-H", "-p", "-o", "refquota,recordsize", root+"/volumes/data"); got != "0\t16384\n" {
		t.Errorf("updated properties %q", got)
	}
	run := s.zfs.Run
	s.zfs.Run = func(ctx context.Context, c command.Command) (string, error) {
		if c.Argv[1] == "set" {
			t.Errorf("%s changes nothing", c)
		}
		return run(ctx, c)
	}
	for _, name := range []string{"old", "data"} {
		if _, err := s.Mount(t.Context(), name, "container"); err != nil {
			t.Error(err)
		}
	}
	for _, name := range []string{"old", "data"} {
		if _, err := s.Unmount(t.Context(), name, "container"); err != nil {
			t.Error(err)
		}
	}
	if content(old.Path, "file") != "kept" || content(v.Path, "file") != "new" {
		t.Error("the data of an unused volume is not at its path")
	}
	s.Release("old", "container")
	s.Release("data", "container")
	try(t, s.Remove(t.Context(), "data"), s.Remove(t.Context(), "old"))
	if left := names(t, s.Dir()); len(left)+len(volumeSets(t, root)) > 0 {
		t.Errorf("left behind: %q %q", left, volumeSets(t, root))
	}
}

// TestZFSWithoutRecord checks volumes whose record is missing: after an interrupted creation nothing
// is left, data is used, also if the volume's directory is missing, and foreign datasets are kept.
func TestZFSWithoutRecord(t *testing.T) {
	s, root := openOnZFS(t)
	for _, name := range []string{"interrupted", "unmounted", "lost", "gone"} {
		write(t, "data", create(t, s, Spec{Name: name}, "").Path, "file")
		try(t, os.Remove(filepath.Join(s.path(name), recordName)))
	}
	try(t, os.Remove(filepath.Join(s.data("interrupted"), "file")), os.Remove(filepath.Join(s.data("unmounted"), "file")))
	tool(t, "zfs", "unmount", root+"/volumes/unmounted")
	tool(t, "zfs", "unmount", root+"/volumes/gone")
	try(t, os.RemoveAll(s.path("gone")))

	s = openAgain(t, filepath.Dir(s.dir), root)
	list := s.List()
	if len(list) != 2 || list[0].Name != "gone" || list[1].Name != "lost" {
		t.Errorf("volumes %+v", list)
	}
	for _, v := range list {
		if v.Problem != nil || v.Storage != kindZFS || content(v.Path, "file") != "data" {
			t.Errorf("%s: %+v", v.Name, v)
		}
	}
	left := volumeSets(t, root)
	slices.Sort(left)
	if !slices.Equal(left, []string{"gone", "lost"}) {
		t.Errorf("datasets %q", left)
	}
	tool(t, "zfs", "create", root+"/volumes/foreign")
	if _, _, err := s.Create(t.Context(), Spec{Name: "foreign"}, ""); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), root+"/volumes/foreign") {
		t.Errorf("a volume with the name of a foreign dataset: %v", err)
	}
	if len(volumeSets(t, root)) != len(left)+1 {
		t.Error("a foreign dataset was destroyed")
	}
}

// TestZFSNames checks names that do not fit into that of a dataset.
func TestZFSNames(t *testing.T) {
	s, root := openOnZFS(t)
	if _, _, err := s.Create(t.Context(), Spec{Name: strings.Repeat("a", maxName)}, ""); !errdefs.IsInvalidArgument(err) || !strings.Contains(err.Error(), "can have at most") {
		t.Errorf("a long name: %v", err)
	}
	v := create(t, s, Spec{Name: strings.Repeat("a", zfs.MaxName-snapshotRoom-len(root+"/volumes/"))}, "")
	store := s.storage(s.get(v.Name))
	try(t, store.snapshot(t.Context(), v.Path, strings.Repeat("s", snapshotRoom-1), nil))
	if err := store.snapshot(t.Context(), v.Path, strings.Repeat("s", snapshotRoom), nil); !errdefs.IsInvalidArgument(err) {
		t.Errorf("a snapshot with a long name: %v", err)
	}
	if left := names(t, s.Dir()); len(left) != 1 {
		t.Errorf("left behind: %q", left)
	}
}

// TestZFSForeign checks what administrators do with a volume's dataset: their newer snapshots are not
// lost, and datasets below it prevent its removal and copies.
func TestZFSForeign(t *testing.T) {
	s, root := openOnZFS(t)
	v := create(t, s, Spec{Name: "data"}, "")
	store, ctx := s.storage(s.get("data")), t.Context()
	try(t, store.snapshot(ctx, v.Path, "first", nil), store.snapshot(ctx, v.Path, ".pass-1", nil), store.rollback(ctx, v.Path, "first", nil, false))
	tool(t, "zfs", "snapshot", root+"/volumes/data@backup")
	if err := store.rollback(ctx, v.Path, "first", nil, false); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "backup") {
		t.Errorf("rollback to before a backup: %v", err)
	}
	tool(t, "zfs", "create", "-o", "mountpoint=none", root+"/volumes/data/inner")
	for what, err := range map[string]error{
		"removal": s.Remove(ctx, "data"),
		"clone":   store.clone(ctx, v.Path, "first", s.data("copy")),
		"send":    store.send(ctx, v.Path, "first", "", io.Discard),
	} {
		if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), root+"/volumes/data/inner") {
			t.Errorf("%s with a dataset below: %v", what, err)
		}
	}
	tool(t, "zfs", "destroy", root+"/volumes/data/inner")
	if list, err := store.snapshots(ctx, v.Path); err != nil || !slices.Equal(list, []string{"first", "backup"}) {
		t.Errorf("snapshots %q, %v", list, err)
	}
	try(t, s.Remove(ctx, "data"))
	if left := volumeSets(t, root); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// TestCheckStream checks that only streams of one snapshot are received.
func TestCheckStream(t *testing.T) {
	record := func(order binary.AppendByteOrder, magic, kind uint64) string {
		return string(order.AppendUint64(order.AppendUint64(make([]byte, 8), magic), kind)) + "more"
	}
	for stream, ok := range map[string]bool{
		record(binary.LittleEndian, 0x2F5bacbac, 1): true,
		record(binary.BigEndian, 0x2F5bacbac, 5):    true, // with a feature flag
		record(binary.LittleEndian, 0x2F5bacbac, 2): false,
		record(binary.LittleEndian, 0x2F5bacbad, 1): false,
		"":                      false,
		strings.Repeat("a", 23): false,
	} {
		if err := checkStream(bufio.NewReader(strings.NewReader(stream))); (err == nil) != ok {
			t.Errorf("%q: %v", stream, err)
		}
	}
}

// TestZFSRollbackInUse checks that a rollback that would lose newer snapshots is refused for that reason
// while containers use the volume: they would be stopped for nothing.
func TestZFSRollbackInUse(t *testing.T) {
	s, _ := openOnZFS(t)
	create(t, s, Spec{Name: "data"}, "container")
	for _, name := range []string{"first", "second"} {
		if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: name}, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := s.Mount(t.Context(), "data", "container"); err != nil {
		t.Fatal(err)
	}
	if err := s.Rollback(t.Context(), "data", "first", false); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "second") {
		t.Errorf("without force: %v", err)
	}
	if err := s.Rollback(t.Context(), "data", "first", true); !errdefs.IsConflict(err) {
		t.Errorf("with force: %v", err)
	}
}

// TestZFSHeldSnapshot checks that a hold, as backup programs place it, only delays what would delete the
// snapshot.
func TestZFSHeldSnapshot(t *testing.T) {
	s, root := openOnZFS(t)
	create(t, s, Spec{Name: "data"}, "")
	write(t, "kept", s.data("data"), "file")
	for _, name := range []string{"first", "held"} {
		if _, err := s.Snapshot(t.Context(), "data", Snapshot{Name: name}, nil); err != nil {
			t.Fatal(err)
		}
	}
	tool(t, "zfs", "hold", "backup", root+"/volumes/data@held")
	for what, err := range map[string]error{
		"removal of the snapshot": s.RemoveSnapshot(t.Context(), "data", "held"),
		"rollback":                s.Rollback(t.Context(), "data", "first", true),
		"removal of the volume":   s.Remove(t.Context(), "data"),
	} {
		if !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "is in use") {
			t.Errorf("%s: %v", what, err)
		}
	}
	if _, err := s.Mount(t.Context(), "data", "container"); err != nil || content(s.data("data"), "file") != "kept" {
		t.Errorf("the volume cannot be used any more: %v", err)
	}
	if _, err := s.Unmount(t.Context(), "data", "container"); err != nil {
		t.Fatal(err)
	}
	s.Release("data", "container")
	tool(t, "zfs", "release", "backup", root+"/volumes/data@held")
	try(t, s.RemoveSnapshot(t.Context(), "data", "held"), s.Remove(t.Context(), "data"))
}
