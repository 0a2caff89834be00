// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// onEachStorage runs a test with stores whose new volumes have different storages. start returns the
// store of the next daemon.
func onEachStorage(t *testing.T, test func(t *testing.T, start func() *Store)) {
	t.Run("directory", func(t *testing.T) {
		dir := t.TempDir()
		test(t, func() *Store { return open(t, dir) })
	})
	t.Run("btrfs", func(t *testing.T) {
		dir := btrfsDisk(t)
		test(t, func() *Store { return open(t, dir) })
	})
	t.Run("zfs", func(t *testing.T) {
		root, dir := newPool(t)
		test(t, func() *Store {
			s := openAgain(t, dir, root)
			s.Resume(t.Context())
			return s
		})
	})
}

// snapshot takes a snapshot.
func snapshot(t testing.TB, s *Store, volume, name string) Snapshot {
	t.Helper()
	snap, err := s.Snapshot(t.Context(), volume, Snapshot{Name: name}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return snap
}

func snapshotNames(t testing.TB, s *Store, volume string) (list []string) {
	t.Helper()
	all, err := s.Snapshots(volume)
	if err != nil {
		t.Fatal(err)
	}
	for _, snap := range all {
		list = append(list, snap.Name)
	}
	return list
}

func TestSnapshots(t *testing.T) {
	onEachStorage(t, func(t *testing.T, start func() *Store) {
		s := start()
		v := create(t, s, Spec{Name: "db"}, "c1")
		if _, err := s.Mount(t.Context(), "db", "c1"); err != nil {
			t.Fatal(err)
		}
		write(t, "one", v.Path, "file")
		first := snapshot(t, s, "db", "first")
		write(t, "two", v.Path, "file")
		second := snapshot(t, s, "db", "")
		write(t, "three", v.Path, "file")

		for name, tc := range map[string]struct {
			err  error
			is   func(error) bool
			text string
		}{
			"duplicate":             {errorOf(s.Snapshot(t.Context(), "db", Snapshot{Name: "first"}, nil)), errdefs.IsConflict, "there is a snapshot first already"},
			"invalid name":          {errorOf(s.Snapshot(t.Context(), "db", Snapshot{Name: "../x"}, nil)), errdefs.IsInvalidArgument, `"../x"`},
			"hidden name":           {errorOf(s.Snapshot(t.Context(), "db", Snapshot{Name: ".xx"}, nil)), errdefs.IsInvalidArgument, `".xx"`},
			"unknown volume":        {errorOf(s.Snapshot(t.Context(), "dc", Snapshot{}, nil)), errdefs.IsNotFound, "dc"},
			"remove unknown":        {s.RemoveSnapshot(t.Context(), "db", "none"), errdefs.IsNotFound, "volume db has no snapshot none"},
			"rollback to unknown":   {s.Rollback(t.Context(), "db", "none", false), errdefs.IsNotFound, "volume db has no snapshot none"},
			"clone of unknown":      {errorOf(s.Clone(t.Context(), "db", "none", Spec{Name: "copy"}, nil)), errdefs.IsNotFound, "volume db has no snapshot none"},
			"rollback while in use": {s.Rollback(t.Context(), "db", "first", true), errdefs.IsConflict, "in use - [c1]"},
			"remove while in use":   {s.Remove(t.Context(), "db"), errdefs.IsConflict, "in use - [c1]"},
		} {
			if !tc.is(tc.err) || !strings.Contains(tc.err.Error(), tc.text) {
				t.Errorf("%s: %v", name, tc.err)
			}
		}

		s = start()
		if got, err := s.Snapshots("db"); err != nil || len(got) != 2 || got[0].Name != "first" || !got[0].Created.Equal(first.Created) || got[1].Name != second.Name {
			t.Errorf("after a restart: %+v, %v", got, err)
		}
		if s.kind == kindZFS { // which cannot keep newer snapshots
			if err := s.Rollback(t.Context(), "db", "first", false); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), second.Name) {
				t.Errorf("rollback that loses a snapshot: %v", err)
			}
		}
		try(t, s.Rollback(t.Context(), "db", "first", true))
		if got := content(v.Path, "file"); got != "one" {
			t.Errorf("after a rollback: %q", got)
		}
		if s.kind == kindZFS {
			if got := snapshotNames(t, s, "db"); !slices.Equal(got, []string{"first"}) {
				t.Errorf("snapshots after a rollback: %q", got)
			}
			write(t, "two", v.Path, "file")
			snapshot(t, s, "db", second.Name)
		}
		try(t, s.Rollback(t.Context(), "db", second.Name, false), s.RemoveSnapshot(t.Context(), "db", "first"))
		if got := content(v.Path, "file"); got != "two" || !slices.Equal(snapshotNames(t, s, "db"), []string{second.Name}) {
			t.Errorf("after a rollback to a newer snapshot: %q", got)
		}

		// Another program deletes the data of a snapshot.
		third := snapshot(t, s, "db", "third")
		try(t, s.storage(s.get("db")).removeSnapshot(t.Context(), v.Path, third.Name))
		if err := s.Rollback(t.Context(), "db", "third", false); !errdefs.IsFailedPrecondition(err) || !strings.Contains(err.Error(), "data of snapshot third of volume db is missing") {
			t.Errorf("rollback to a snapshot without data: %v", err)
		}
		try(t, s.RemoveSnapshot(t.Context(), "db", "third"))

		// An administrator has taken a snapshot, which must not pass for a new one.
		store := s.storage(s.get("db"))
		try(t, store.snapshot(t.Context(), v.Path, "other", func(context.Context) (func(), error) { return func() {}, nil }))
		if _, err := s.Snapshot(t.Context(), "db", Snapshot{Name: "other"}, nil); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "choose another name") {
			t.Errorf("snapshot with the name of another one: %v", err)
		}
		try(t, store.removeSnapshot(t.Context(), v.Path, "other"))

		try(t, os.Remove(filepath.Join(s.path("db"), recordName))) // the snapshots outlive that
		s = start()
		if got := snapshotNames(t, s, "db"); !slices.Equal(got, []string{second.Name}) {
			t.Errorf("snapshots without a record: %q", got)
		}
		try(t, s.Remove(t.Context(), "db"))
		if left := names(t, s.Dir()); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	})
}

// A prepared rollback copies and deletes nothing while the containers are stopped.
func TestPreparedRollback(t *testing.T) {
	onEachStorage(t, func(t *testing.T, start func() *Store) {
		s := start()
		v := create(t, s, Spec{Name: "data"}, "")
		write(t, "one", v.Path, "file")
		snapshot(t, s, "data", "first")
		for range 2 {
			_, err := s.Mount(t.Context(), "data", "c1")
			try(t, err)
			release, err := s.PrepareRollback(t.Context(), "data", "first")
			try(t, err)
			write(t, "two", v.Path, "file")
			if err := s.Rollback(t.Context(), "data", "first", false); !errdefs.IsConflict(err) {
				t.Errorf("rollback while in use: %v", err)
			}
			before := storedSnapshots(t, s)
			_, err = s.Unmount(t.Context(), "data", "c1")
			try(t, err, s.Rollback(t.Context(), "data", "first", false))
			if after := storedSnapshots(t, s); !slices.Equal(after, before) || content(v.Path, "file") != "one" {
				t.Errorf("snapshots %q, before %q; the volume has %s", after, before, content(v.Path, "file"))
			}
			release()
			if left := storedSnapshots(t, s); !slices.Equal(left, []string{"first"}) {
				t.Errorf("temporary snapshots are left: %q", left)
			}
		}
		// The copy of a snapshot is not used for another one with its name.
		release, err := s.PrepareRollback(t.Context(), "data", "first")
		try(t, err, s.RemoveSnapshot(t.Context(), "data", "first"))
		defer release()
		write(t, "three", v.Path, "file")
		snapshot(t, s, "data", "first")
		if try(t, s.Rollback(t.Context(), "data", "first", false)); content(v.Path, "file") != "three" {
			t.Errorf("the volume has %s", content(v.Path, "file"))
		}
	})
}

func errorOf[T any](_ T, err error) error { return err }

func TestClone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("SKIPPED: changing owners requires root")
	}
	onEachStorage(t, func(t *testing.T, start func() *Store) {
		s := start()
		labels := map[string]string{"a": "1", "b": "2", LabelSchedule: "daily:1", AnonymousLabel: "", "com.docker.compose.project": "x"}
		v := create(t, s, Spec{Name: "db", Labels: labels, Options: map[string]string{"owner": "5:6"}}, "")
		write(t, "one", v.Path, "file")
		snapshot(t, s, "db", "first")
		write(t, "two", v.Path, "file")
		for snap, want := range map[string]string{"first": "one", "": "two"} {
			name := "copy" + snap
			got, err := s.Clone(t.Context(), "db", snap, Spec{Name: name, Labels: map[string]string{"b": "3"}}, nil)
			if err != nil {
				t.Fatal(err)
			}
			if len(got.Labels) != 2 || got.Labels["a"] != "1" || got.Labels["b"] != "3" || got.Options["owner"] != "5:6" || content(got.Path, "file") != want {
				t.Errorf("clone of %q: %+v with %q", snap, got, content(got.Path, "file"))
			}
			if _, err := s.Clone(t.Context(), "db", snap, Spec{Name: name}, nil); !errdefs.IsConflict(err) {
				t.Errorf("clone to an existing volume: %v", err)
			}
		}
		if _, err := s.Clone(t.Context(), "db", "first", Spec{}, nil); !errdefs.IsInvalidArgument(err) {
			t.Errorf("clone without a name: %v", err)
		}
		try(t, s.Remove(t.Context(), "db"))
		s = start()
		if v, err := s.Get("copyfirst"); err != nil || content(v.Path, "file") != "one" {
			t.Errorf("the clone without its original: %v", err)
		}
		if left := names(t, s.path("copy")); !slices.Equal(left, []string{dataName, recordName}) {
			t.Errorf("files of a clone: %q", left)
		}
	})
}

// An archive of a volume has everything that is in it, and becomes a volume again. tar(1) reads it.
func TestExportImport(t *testing.T) {
	requireRoot(t)
	s := open(t, t.TempDir())
	v := create(t, s, Spec{Name: "db", Options: map[string]string{"owner": "999:998", "mode": "0700"}}, "")
	in := func(name string) string { return filepath.Join(v.Path, name) }
	try(t, os.Mkdir(in("sub"), 0o750), os.Chown(in("sub"), 5, 6), os.Symlink("../../outside", in("sub/link")))
	write(t, "one", in("file"))
	try(t, os.Link(in("file"), in("sub/hard")), unix.Setxattr(in("file"), "user.note", []byte("x"), 0))
	want := tree(t, v.Path)

	var archive, zipped bytes.Buffer
	try(t, s.Export(t.Context(), "db", "", &archive, nil))
	zip := gzip.NewWriter(&zipped)
	_, err := zip.Write(archive.Bytes())
	try(t, err, zip.Close())
	for name, data := range map[string][]byte{"plain": archive.Bytes(), "zipped": zipped.Bytes()} {
		made, err := s.Import(t.Context(), Spec{Name: name}, bytes.NewReader(data))
		if err != nil {
			t.Fatal(err)
		}
		if got := tree(t, made.Path); fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: imported %v, want %v", name, got, want)
		}
		var st unix.Stat_t
		if err := unix.Stat(made.Path, &st); err != nil || st.Uid != 999 || st.Gid != 998 {
			t.Errorf("%s: owner %d:%d, %v", name, st.Uid, st.Gid, err)
		}
	}
	out := t.TempDir()
	try(t, os.WriteFile(filepath.Join(out, "db.tar"), archive.Bytes(), 0o600), os.Mkdir(filepath.Join(out, "db"), 0o755))
	tool(t, "tar", "-x", "-p", "-f", filepath.Join(out, "db.tar"), "-C", filepath.Join(out, "db"))
	if got := tree(t, filepath.Join(out, "db")); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("tar unpacked %v, want %v", got, want)
	}

	entry := func(hdr tar.Header) []byte {
		var b bytes.Buffer
		w := tar.NewWriter(&b)
		try(t, w.WriteHeader(&hdr), w.Close())
		return b.Bytes()
	}
	before := names(t, s.Dir())
	for name, r := range map[string]io.Reader{
		"empty":             bytes.NewReader(nil),
		"cut":               bytes.NewReader(archive.Bytes()[:archive.Len()-1024]),
		"cut in the middle": bytes.NewReader(archive.Bytes()[:archive.Len()/2]),
		"no archive":        strings.NewReader(strings.Repeat("text", 1000)),
		"lost connection":   io.MultiReader(bytes.NewReader(archive.Bytes()[:2048]), brokenReader{}),
		"climbing name":     bytes.NewReader(entry(tar.Header{Name: "../x", Typeflag: tar.TypeSymlink, Linkname: "y"})),
		"climbing link":     bytes.NewReader(entry(tar.Header{Name: "x", Typeflag: tar.TypeLink, Linkname: "../../../db/_data/file"})),
	} {
		if _, err := s.Import(t.Context(), Spec{Name: "new"}, r); err == nil {
			t.Errorf("imported an archive: %s", name)
		}
		if left := names(t, s.Dir()); !slices.Equal(left, before) {
			t.Errorf("%s: volumes %q", name, left)
		}
	}
	if _, err := s.Import(t.Context(), Spec{Name: "db"}, &archive); !errdefs.IsConflict(err) {
		t.Errorf("import to an existing volume: %v", err)
	}
}

type brokenReader struct{}

func (brokenReader) Read([]byte) (int, error) { return 0, errors.New("connection lost") }

// writerFunc is called before anything is written.
type writerFunc func()

func (f writerFunc) Write(p []byte) (int, error) {
	f()
	return len(p), nil
}

// An export of a volume in use has the state of one moment, and does not keep containers from using the
// volume.
func TestExportInUse(t *testing.T) {
	s := open(t, t.TempDir())
	v := create(t, s, Spec{Name: "db"}, "c1")
	write(t, "one", v.Path, "file")
	mount := func(user string) {
		if _, err := s.Mount(t.Context(), "db", user); err != nil {
			t.Error(err)
		}
	}
	err := s.Export(t.Context(), "db", "", writerFunc(func() { mount("c1") }), nil)
	if !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "container c1 started to use it") {
		t.Errorf("export while a container starts: %v", err)
	}
	paused := 0
	freeze := func(context.Context) (func(), error) { paused++; return func() { paused++ }, nil }
	var once sync.Once
	try(t, s.Export(t.Context(), "db", "", writerFunc(func() {
		once.Do(func() {
			mount("c2")
			snapshot(t, s, "db", "meanwhile")
			if _, err := s.Unmount(t.Context(), "db", "c1"); err != nil {
				t.Error(err)
			}
			s.Release("db", "c1")
			s.Release("db", "c2")
			if err := s.Remove(t.Context(), "db"); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "being exported") {
				t.Errorf("remove during an export: %v", err)
			}
		})
	}), freeze))
	if paused != 2 {
		t.Errorf("%d calls to pause and resume", paused)
	}
	if got := names(t, filepath.Join(s.path("db"), directorySnapshots)); !slices.Equal(got, []string{"meanwhile"}) {
		t.Errorf("snapshots after the export: %q", got)
	}
	try(t, s.Remove(t.Context(), "db"))
}

func TestUpdateLabels(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	create(t, s, Spec{Name: "db", Labels: map[string]string{"a": "1"}}, "")
	changed := s.Changed()
	if v, err := s.UpdateLabels(t.Context(), "db", []string{"a", "none"}, map[string]string{"b": "2"}); err != nil || v.Labels["b"] != "2" || len(v.Labels) != 1 {
		t.Errorf("labels %v, %v", v.Labels, err)
	}
	select {
	case <-changed:
	default:
		t.Error("the change was not announced")
	}
	if _, err := s.UpdateLabels(t.Context(), "db", nil, map[string]string{LabelSchedule: "often"}); !errdefs.IsInvalidArgument(err) {
		t.Errorf("invalid schedule: %v", err)
	}
	if v, err := open(t, dir).Get("db"); err != nil || v.Labels["b"] != "2" || len(v.Labels) != 1 {
		t.Errorf("after a restart: labels %v, %v", v.Labels, err)
	}
}

// Volumes that are stored elsewhere have no snapshots, but can be exported.
func TestDeviceSnapshots(t *testing.T) {
	requireRoot(t)
	device := t.TempDir()
	write(t, "one", device, "file")
	s := open(t, t.TempDir())
	create(t, s, Spec{Name: "nfs", Options: map[string]string{"type": "none", "device": device, "o": "bind"}}, "c1")
	if _, err := s.Snapshot(t.Context(), "nfs", Snapshot{}, nil); !errdefs.IsNotImplemented(err) || !strings.Contains(err.Error(), "volume nfs is stored elsewhere") {
		t.Errorf("snapshot: %v", err)
	}
	var archive bytes.Buffer
	try(t, s.Export(t.Context(), "nfs", "", &archive, nil))
	if v, err := s.Import(t.Context(), Spec{Name: "copy"}, &archive); err != nil || content(v.Path, "file") != "one" {
		t.Errorf("import: %v", err)
	}
	if _, err := s.Mount(t.Context(), "nfs", "c1"); err != nil {
		t.Fatal(err)
	}
	if err := s.Export(t.Context(), "nfs", "", io.Discard, nil); !errdefs.IsConflict(err) || !strings.Contains(err.Error(), "container c1 uses it") {
		t.Errorf("export while in use: %v", err)
	}
	if _, err := s.Unmount(t.Context(), "nfs", "c1"); err != nil {
		t.Fatal(err)
	}
	s.Release("nfs", "c1")
	try(t, s.Remove(t.Context(), "nfs"))
}

// Many calls for a few volumes at once end, and each snapshot has the data of one moment.
func TestSnapshotsAtOnce(t *testing.T) {
	onEachStorage(t, func(t *testing.T, start func() *Store) {
		s := start()
		for _, name := range []string{"v0", "v1"} {
			write(t, "data", create(t, s, Spec{Name: name}, "").Path, "file")
		}
		var all sync.WaitGroup
		for i := range 8 {
			all.Go(func() {
				from, to := fmt.Sprint("v", i%2), fmt.Sprint("clone", i)
				user := fmt.Sprint("c", i)
				snap := fmt.Sprint("snap", i/4)
				_, err := s.Snapshot(t.Context(), from, Snapshot{Name: snap}, nil)
				if err != nil && !errdefs.IsConflict(err) {
					t.Error(err)
				}
				path, err := s.Mount(t.Context(), from, user)
				if err != nil || content(path, "file") != "data" {
					t.Errorf("%s has %q, %v", from, content(path, "file"), err)
				}
				if _, err := s.Clone(t.Context(), from, "", Spec{Name: to}, nil); err != nil {
					t.Error(err)
				}
				if _, err := s.Unmount(t.Context(), from, user); err != nil {
					t.Error(err)
				}
				s.Release(from, user)
				if err := s.Rollback(t.Context(), from, snap, false); err != nil && !errdefs.IsConflict(err) && !errdefs.IsFailedPrecondition(err) {
					t.Error(err)
				}
				if err := s.Remove(t.Context(), to); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		for _, name := range []string{"v0", "v1"} {
			if got := snapshotNames(t, s, name); len(got) != 2 {
				t.Errorf("%s has snapshots %q", name, got)
			}
			try(t, s.Remove(t.Context(), name))
		}
		if left := names(t, s.Dir()); len(left) > 0 {
			t.Errorf("left behind: %q", left)
		}
	})
}
